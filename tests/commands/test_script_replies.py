"""Replies for the results and errors of scripts. The expected ones are those of Redis 7.2."""

from __future__ import annotations

import hashlib
from typing import Any

import hiredis
import pytest

from tests.support.inprocess import Harness


class Error(str):
    """The text of an error reply. SHA stands for the SHA1 of the script."""


REPLIES: dict[str, Any] = {
    "return 1": 1,
    "return 3.99": 3,
    "return 'text'": b"text",
    "return true": 1,
    "return false": None,
    "return nil": None,
    "return {1, 2, nil, 4}": [1, 2],
    "return {1, {'a', {true, false}}}": [1, [b"a", [1, None]]],
    "return {ok='FINE'}": b"FINE",
    "return {err='ERR own'}": Error("ERR own"),
    "return {err='plain words'}": Error("plain words"),
    "return {double=3.5}": b"3.5",
    "return {map={a=1}}": [b"a", 1],
    "return {set={a=true}}": [b"a"],
    "return {big_number='1234567890'}": b"1234567890",
    "return {verbatim_string={format='txt', string='text'}}": b"text",
    "return redis.status_reply('FINE')": b"FINE",
    "return redis.error_reply('ERR own')": Error("ERR own"),
    "return redis.error_reply('plain')": Error("ERR plain"),
    "return redis.call('get', 'none')": None,
    "return redis.call('set', KEYS[1], 'v')": b"OK",
    "return redis.call('get', KEYS[1])": b"v",
    "return type(redis.call('set', 'k', 1)) .. type(redis.call('get', 'none'))": b"tableboolean",
    "return redis.call('incr', 'k')": 2,
    "return redis.pcall('lpush', 'k', 1)": Error(
        "WRONGTYPE Operation against a key holding the wrong kind of value"
    ),
    "return redis.pcall('lpush', 'k', 1).err:sub(1, 9)": b"WRONGTYPE",
    "return redis.call('lpush', 'k', 1)": Error(
        "WRONGTYPE Operation against a key holding the wrong kind of value script: SHA, on @user_script:1."
    ),
    "return redis.call('hgetall', 'h')": [b"f", b"v"],
    "redis.setresp(3) return redis.call('hgetall', 'h')": [b"f", b"v"],
    "redis.setresp(3) local r = redis.call('hgetall', 'h') return r.map.f": b"v",
    "redis.setresp(3) return redis.call('smembers', 's')": [b"m"],
    "redis.setresp(3) return redis.call('zscore', 'z', 'm')": b"1.5",
    "redis.setresp(3) return redis.call('get', 'none')": None,
    "redis.setresp(3) return type(redis.call('zscore', 'z', 'm').double)": b"number",
    "redis.setresp(4)": Error("ERR RESP version must be 2 or 3. script: SHA, on @user_script:1."),
    "return redis.sha1hex('')": b"da39a3ee5e6b4b0d3255bfef95601890afd80709",
    "return #ARGV .. #KEYS": b"11",
    "return tostring(redis.REDIS_VERSION_NUM)": b"459275",
    "return redis.call()": Error(
        "ERR Please specify at least one argument for this redis lib call script: SHA, on @user_script:1."
    ),
    "return redis.call('nope')": Error(
        "ERR Unknown Redis command called from script script: SHA, on @user_script:1."
    ),
    "return redis.call('get')": Error(
        "ERR Wrong number of args calling Redis command from script script: SHA, on @user_script:1."
    ),
    "return redis.call('set', 'k', 0.5) and redis.call('get', 'k')": b"0.5",
    "return redis.call('debug', 'sleep', 0)": Error(
        "ERR This Redis command is not allowed from script script: SHA, on @user_script:1."
    ),
    "return cjson.encode({1, 'a'})": b'[1,"a"]',
    "return x": Error(
        "ERR user_script:1: Script attempted to access nonexistent global variable 'x' "
        "script: SHA, on @user_script:1."
    ),
    "x = 1": Error("ERR user_script:1: Attempt to modify a readonly table script: SHA, on @user_script:1."),
    "return (": Error(
        "ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"
    ),
    "#!lua name=x": Error("ERR Invalid script shebang"),
    "#!lua flags=no-writes\nreturn redis.call('set', 'k', 1)": Error(
        "ERR Write commands are not allowed from read-only scripts. script: SHA, on @user_script:2."
    ),
    "#!lua flags=no-writes,allow-oom\nreturn redis.call('get', 'k')": b"0.5",
    "#!lua flags=unknown\nreturn 1": Error("ERR Unexpected flag in script shebang: unknown"),
    "#!lua flags=allow-stale flags=no-writes\nreturn 1": 1,
    "#!python\nreturn 1": Error("ERR Unexpected engine in script shebang: #!python"),
    "#!lua\nreturn 1": 1,
}

WITH_RESP3: dict[str, Any] = {
    "return {double=3.5}": 3.5,
    "return {map={a=1}}": {b"a": 1},
    "redis.setresp(3) return redis.call('hgetall', 'h')": {b"f": b"v"},
    "redis.setresp(3) return redis.call('zscore', 'z', 'm')": 1.5,
}
"""Scripts whose replies differ with RESP3, and these replies."""


@pytest.mark.parametrize("resp", [2, 3])
def test_replies(resp: int) -> None:
    harness = Harness()
    if resp == 3:
        harness.run("HELLO 3")
    # Each script runs twice, because a script that the server already knows takes a shorter path.
    for name in ("EVAL", "EVALSHA"):
        for request in ("FLUSHALL", "HSET h f v", "SADD s m", "ZADD z 1.5 m", "RPUSH l a"):
            harness.run(request)
        for script, expected in (REPLIES | (WITH_RESP3 if resp == 3 else {})).items():
            sha = hashlib.sha1(script.encode()).hexdigest()
            if name == "EVALSHA" and harness.run("SCRIPT", "EXISTS", sha) == [0]:
                continue
            reply = harness.run(name, sha if name == "EVALSHA" else script, "1", "k", "a")
            if isinstance(expected, Error):
                assert isinstance(reply, hiredis.ReplyError), script
                assert str(reply) == expected.replace("SHA", sha), script
            else:
                assert reply == expected, script


def test_each_client_gets_replies_in_its_own_protocol() -> None:
    harness = Harness()
    old, new = harness.client, harness.connect()
    new.run("HELLO 3")
    sha = harness.run("SCRIPT", "LOAD", "return {double=3.5}")
    for _ in range(3):
        assert old.run("EVALSHA", sha, "0") == b"3.5"
        assert new.run("EVALSHA", sha, "0") == 3.5
        assert new.run("EVAL", "for i = 1, 2 do end return {double=3.5}", "0") == 3.5
