"""Seeded random writes for a real server, whose files then have the traces of a real life.

A TTL is either so short that `outlast_short_ttls` can wait for it, or so long that it outlasts any test.
"""

from __future__ import annotations

import random
import time

from tests.support.program import wait_until
from tests.support.wire import RawClient

_STEPS = 300
_LONGEST_SHORT_TTL_MS = 60
_TYPES = ("string", "counter", "list", "set", "zset", "hash", "stream")

_WRITES = """
    SET {string} {text}
    SET {string} {text} PX {ttl}
    SET {string} {text} KEEPTTL
    SET {string} {text} NX PX {ttl}
    GETEX {string} PX {ttl}
    APPEND {string} {text}
    SETRANGE {string} {number} {text}
    SET {counter} {number} PX {ttl}
    INCR {counter}
    INCRBYFLOAT {counter} 0.5
    RPUSH {list} {member} {text}
    LPOP {list}
    LMOVE {list} {other_list} LEFT RIGHT
    SORT {list} ALPHA STORE {other_list}
    SADD {set} {member} {number}
    SPOP {set}
    SUNIONSTORE {set} {set} {other_set}
    ZADD {zset} {number} {member}
    ZINCRBY {zset} 0.25 {member}
    ZPOPMIN {zset}
    HSET {hash} {member} {text}
    HINCRBY {hash} count {number}
    HDEL {hash} {member}
    XADD {stream} * {member} {text}
    XADD {stream} MAXLEN 4 * {member} {text}
    XGROUP CREATE {stream} {group} 0 MKSTREAM
    XADD {stream} * f v ; XREADGROUP GROUP {group} {member} COUNT 2 STREAMS {stream} >
    XGROUP CREATE {stream} {group} 0 MKSTREAM ; XREADGROUP GROUP {group} {member} STREAMS {stream} >
    XAUTOCLAIM {stream} {group} {member} 0 0 COUNT 1
    XGROUP DELCONSUMER {stream} {group} {member}
    EVAL {acknowledge} 1 {stream} {group}
    PEXPIRE {key} {ttl}
    PEXPIRE {key} {ttl} GT
    PEXPIRE {key} {short_ttl} ; PEXPIRE {key} {long_ttl}
    PEXPIRE {key} {short_ttl} ; PERSIST {key}
    SET {counter} 1 PX {short_ttl} ; INCR {counter}
    PERSIST {key}
    DEL {key}
    RENAME {key} {other_key}
    PEXPIRE {key} {short_ttl} ; RENAME {key} {other_key} ; PEXPIRE {other_key} {ttl}
    COPY {key} {other_key} REPLACE
    EVAL {limit_rate} 1 {counter} {ttl}
    EVAL {fail_halfway} 1 {list}
    FCALL renew 1 {key} {ttl}
"""
# HPERSIST only removes long TTLs: with a short one, Redis loses the field when it loads the AOF. We keep it,
# as `docs/differences.md` says.
_OF_FIELDS = """
    HPEXPIRE {hash} {ttl} FIELDS 1 {member}
    HSETEX {hash} PX {ttl} FIELDS 1 {member} {text}
    HSETEX {hash} PX {short_ttl} FIELDS 1 {member} 1 ; HPEXPIRE {hash} {long_ttl} FIELDS 1 {member}
    HSETEX {hash} PX {long_ttl} FIELDS 1 {member} 1 ; HPERSIST {hash} FIELDS 1 {member}
    HSETEX {hash} PX {short_ttl} FIELDS 1 count 1 ; HINCRBY {hash} count 1
    HGETEX {hash} PX {ttl} FIELDS 1 {member}
"""
_OF_DATABASES = """
    SELECT {database}
    MOVE {key} {database}
    SWAPDB 0 {database}
"""
_SCRIPTS = {
    "limit_rate": "if redis.call('INCR', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end",
    "fail_halfway": "redis.call('RPUSH', KEYS[1], 'kept') redis.call('INCR', KEYS[1])",
    "acknowledge": "local first = redis.call('XPENDING', KEYS[1], ARGV[1])[2]"
    " if first then redis.call('XACK', KEYS[1], ARGV[1], first) end",
}
_LIBRARY = """#!lua name=sessions
redis.register_function('renew', function(keys, args) return redis.call('PEXPIRE', keys[1], args[1]) end)"""


class WriteHistory:
    """The same seed gives the same requests. Which keys have expired at each of them depends on timing."""

    def __init__(self, seed: int, *, with_field_ttls: bool, with_databases: bool) -> None:
        self._random = random.Random(seed)
        tables = [_WRITES]
        if with_field_ttls:
            tables.append(_OF_FIELDS)
        if with_databases:
            tables.append(_OF_DATABASES)
        self._lines = [line for table in tables for line in table.strip().splitlines()]

    def play(self, client: RawClient) -> None:
        """Send the history to a server with an AOF, and make it save. Some requests fail, as in life."""
        choose = self._random
        assert client.call("FUNCTION", "LOAD", _LIBRARY) == b"$8\r\nsessions\r\n"
        rewrites = choose.sample(range(_STEPS), choose.randrange(3))
        pauses = choose.sample(range(_STEPS), 3)
        for step in range(_STEPS):
            if step in rewrites:
                client.call("CONFIG", "SET", "aof-use-rdb-preamble", choose.choice(["yes", "no"]))
                client.call("BGREWRITEAOF")
            if step in pauses:
                _let_time_pass(_LONGEST_SHORT_TTL_MS // 2)
            if choose.random() < 0.1:
                client.pipeline([["MULTI"], *self._requests(), *self._requests(), ["EXEC"]])
            else:
                client.pipeline(self._requests())
        assert client.call("SAVE") == b"+OK\r\n"
        _wait_for_rewrite(client)
        if choose.random() < 0.1:  # This leaves an empty incr file.
            client.call("BGREWRITEAOF")
            _wait_for_rewrite(client)

    def continue_during_rewrite(self, client: RawClient) -> None:
        """Write during an AOF rewrite that takes a second for each key. Turn the AOF off to end it."""
        client.pipeline([request for _ in range(_STEPS // 10) for request in self._requests()])
        client.call("CONFIG", "SET", "rdb-key-save-delay", 1_000_000, "aof-use-rdb-preamble", "yes")
        assert client.call("BGREWRITEAOF").startswith(b"+Background append only file rewriting started")
        client.pipeline([request for _ in range(_STEPS // 10) for request in self._requests()])

    def _requests(self) -> list[list[str]]:
        choose = self._random
        short_ttl, long_ttl = choose.randint(1, _LONGEST_SHORT_TTL_MS), choose.randint(10**7, 10**9)
        words: dict[str, object] = {
            **_SCRIPTS,
            "short_ttl": short_ttl,
            "long_ttl": long_ttl,
            "ttl": choose.choice([short_ttl, long_ttl]),
            "number": choose.randrange(200),
            "member": choose.choice("abcd"),
            "group": choose.choice(["mail", "audit"]),
            "database": choose.randrange(3),
            "text": choose.choice(["x", "two words", "line\r\nbreak", "é" * 50]),
        }
        for kind in _TYPES:
            words[kind], words[f"other_{kind}"] = (f"{kind}:{choose.randrange(4)}" for _ in range(2))
        kind = choose.choice(_TYPES)
        words["key"], words["other_key"] = words[kind], words[f"other_{kind}"]
        line = choose.choice(self._lines)
        return [[word.format_map(words) for word in request.split()] for request in line.split(" ; ")]


def outlast_short_ttls() -> None:
    """Wait until all short TTLs have passed."""
    _let_time_pass(_LONGEST_SHORT_TTL_MS + 1)


def _let_time_pass(duration_ms: int) -> None:
    end_s = time.time() + duration_ms / 1000
    wait_until(lambda: time.time() > end_s)


def _wait_for_rewrite(client: RawClient) -> None:
    idle = (b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0")
    wait_until(lambda: all(field in client.call("INFO", "persistence") for field in idle))
