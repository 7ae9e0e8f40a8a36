"""Scripts that run longer than `busy-reply-threshold`: other clients get replies, and can stop the script."""

from __future__ import annotations

import itertools

import hiredis
import pytest

from tests.support.inprocess import Harness

ENDLESS = b"while true do end"
BUSY = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
ENDLESS_LIBRARY = b"#!lua name=lib\nredis.register_function('f', function() while true do end end)"


@pytest.fixture
def harness() -> Harness:
    """A server whose clock advances by a second with each reading."""
    harness = Harness(busy_reply_threshold=1, lua_enable_deprecated_api="yes")
    harness.state.monotonic_ns = itertools.count(step=1_000_000_000).__next__
    return harness


def loop_until(end: str) -> bytes:
    """A script that counts long enough to be interrupted several times, and then runs the Lua code `end`."""
    return b"for i = 1, 3e5 do end " + end.encode()


def finish(harness: Harness) -> None:
    for _ in range(200):
        if harness.state.scripting is None or not harness.state.scripting.is_paused:
            return
        harness.advance(1)
    raise AssertionError("the script does not end")


def test_others_are_told_to_wait(harness: Harness) -> None:
    harness.client.send("EVAL", ENDLESS, "0")
    assert harness.client.read_all() == []
    other = harness.connect()
    assert str(other.run("GET k")) == BUSY
    assert str(other.run("PING")) == BUSY
    assert other.run("MULTI") == b"OK"
    assert str(other.run("GET k")) == BUSY
    assert other.run("DISCARD") == b"OK"
    assert harness.state.scripting is not None
    harness.state.scripting.release()


def test_a_killed_script_ends_with_an_error_and_its_client_goes_on(harness: Harness) -> None:
    harness.client.session.execute([[b"EVAL", ENDLESS, b"0"], [b"ECHO", b"next"]])
    assert harness.connect().run("SCRIPT KILL") == b"OK"
    finish(harness)
    error, echo = harness.client.read_all()
    assert str(error).startswith("ERR Script killed by user with SCRIPT KILL... script: ")
    assert echo == b"next"
    assert harness.connect().run("PING") == b"PONG"


@pytest.mark.parametrize(
    "script",
    [
        b"while true do pcall(function() while true do end end) end",
        b"while true do pcall(coroutine.wrap(function() while true do end end)) end",
        b"local function f() while true do pcall(function() while true do end end) end end "
        b"local co = coroutine.wrap(f) while true do pcall(co) end",
        b"_G['lo' .. 'adstring']('whi' .. 'le true do end')()",
        b"getfenv()['lo' .. 'adstring']('whi' .. 'le true do end')()",
        b"while true do xpcall(function() while true do end end, function() return 1 end) end",
    ],
)
def test_catching_the_error_does_not_keep_a_script_alive(harness: Harness, script: bytes) -> None:
    harness.client.send("EVAL", script, "0")
    assert harness.connect().run("SCRIPT KILL") == b"OK"
    finish(harness)
    (error,) = harness.client.read_all()
    assert isinstance(error, hiredis.ReplyError)


def test_what_a_script_has_written_is_seen_when_it_is_over(harness: Harness) -> None:
    effects = harness.record_effects()
    waiting = harness.connect()
    waiting.send("BLPOP l 0")
    script = b"redis.call('SET', 'a', '1') redis.call('RPUSH', 'l', 'x') " + loop_until(
        "redis.call('INCR', 'a') return redis.call('GET', 'a')"
    )
    harness.client.send("EVAL", script, "0")
    other = harness.connect()
    assert str(other.run("SCRIPT KILL")).startswith("UNKILLABLE Sorry the script already executed write")
    other.run("WATCH a")
    harness.state.deliver_effects()
    assert effects == []
    assert waiting.read_all() == []
    finish(harness)
    assert harness.client.read_all() == [b"2"]
    assert waiting.read_all() == [[b"l", b"x"]]
    harness.state.deliver_effects()
    assert [request[0] for request in effects] == [b"MULTI", b"SET", b"RPUSH", b"INCR", b"EXEC", b"LPOP"]


def test_a_transaction_goes_on_behind_a_long_script(harness: Harness) -> None:
    client = harness.client
    client.run("MULTI")
    client.run("SET a 5")
    client.run("EVAL", loop_until("return redis.call('INCR', 'a')"), "0")
    client.run("INCR a")
    client.send("EXEC")
    assert client.read_all() == []
    finish(harness)
    assert client.read_all() == [[b"OK", 6, 7]]


def test_a_client_that_leaves_does_not_end_its_script(harness: Harness) -> None:
    harness.client.send("EVAL", loop_until("return redis.call('SET', 'a', '1')"), "0")
    harness.client.session.leave()
    finish(harness)
    assert harness.connect().run("GET a") == b"1"


def test_functions_have_a_kill_of_their_own(harness: Harness) -> None:
    harness.run("FUNCTION", "LOAD", ENDLESS_LIBRARY)
    harness.client.send("FCALL", "f", "0", "argument")
    other = harness.connect()
    stats = dict(zip(*[iter(other.run("FUNCTION STATS"))] * 2, strict=True))
    running = dict(zip(*[iter(stats[b"running_script"])] * 2, strict=True))
    assert running[b"name"] == b"f"
    assert running[b"command"] == [b"FCALL", b"f", b"0", b"argument"]
    assert str(other.run("SCRIPT KILL")) == BUSY.replace("SCRIPT KILL", "FUNCTION KILL")
    assert other.run("FUNCTION KILL") == b"OK"
    finish(harness)
    assert len(harness.client.read_all()) == 1


def test_only_shutdown_without_saving_is_possible(harness: Harness) -> None:
    harness.client.send("EVAL", b"redis.call('SET', 'a', '1') while true do end", "0")
    other = harness.connect()
    assert str(other.run("SHUTDOWN")) == BUSY
    assert str(other.run("SHUTDOWN SAVE")) == BUSY
    other.send("SHUTDOWN NOSAVE")
    assert ("shutdown", False, True, False) in harness.host.asked
    assert harness.state.scripting is not None
    harness.state.scripting.release()


def test_loading_a_library_takes_half_a_second_at_most(harness: Harness) -> None:
    reply = harness.run("FUNCTION", "LOAD", b"#!lua name=lib\nwhile true do end")
    assert str(reply) == "ERR Error registering functions: ERR FUNCTION LOAD timeout"
    assert harness.run("FUNCTION", "LOAD", ENDLESS_LIBRARY) == b"lib"


def test_many_short_scripts_are_not_one_slow_script(harness: Harness) -> None:
    # The check for slow scripts comes after a number of Lua instructions. Lua counts those of all scripts
    # together, so the check can come during a short script, too.
    script = b"local a = 0 " + b"a = a + 1 " * 5000 + b"return a"
    assert {harness.run("EVAL", script, "0") for _ in range(60)} == {5000}
    assert harness.host.log.messages == []


@pytest.mark.parametrize(
    ("version", "threshold_ms", "moves"), [("7.2", 1, True), ("7.2", 0, False), ("7.0", 0, True)]
)
def test_time_moves_on_in_a_slow_script(version: str, threshold_ms: int, moves: bool) -> None:
    harness = Harness(redis_version=version, busy_reply_threshold=threshold_ms)
    harness.state.monotonic_ns = itertools.count(step=1_000_000_000).__next__
    script = b"local before = redis.call('TIME') " + loop_until("return {before, redis.call('TIME')}")
    harness.client.send("EVAL", script, "0")
    harness.clock.now_us += 1000
    finish(harness)
    [(before, after)] = harness.client.read_all()
    assert (after != before) == moves
