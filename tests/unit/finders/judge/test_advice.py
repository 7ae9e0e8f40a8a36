"""The advice fits the requests and the error."""

from dataclasses import replace
from functools import partial

import pytest

from pyredis_cluster.finders.faults import BROKEN, Fault, When
from pyredis_cluster.finders.judge.advice import POPPED, advice_for
from pyredis_cluster.finders.judge.race_advice import fix_for
from pyredis_cluster.finders.judge.races import Pattern, Race
from tests.unit.finders.judge.examples import EXIT, NOSCRIPT, WRONG, faulted, run_of


def advice_on(*scripts, **fields):
    return advice_for(faulted(*scripts, **{"failure": WRONG, **fields}))


def test_an_expired_lock():
    locked = partial(advice_on, "kill", "SET lock 1 NX EX 9")
    assert "lease" in locked(expired={b"lock"})
    assert "after NOSCRIPT" in locked(expired={b"lock"}, failure=NOSCRIPT)
    assert locked() == Fault.KILL.advice


def test_a_connection_that_broke_while_it_was_idle():
    reset = replace(EXIT, last_error="ECONNRESET")
    assert "idle connection" in advice_on("restart", "GET a", when=When.AFTER, failure=reset)
    assert advice_on("restart", "GET a", failure=reset) == BROKEN
    assert advice_on("restart", "GET a", when=When.AFTER) == BROKEN


def test_a_lost_reply():
    assert advice_on("lost_reply", "LPOP a", data="RPUSH a 1") == POPPED
    assert advice_on("lost_reply", "INCR a", "INCR a; INCR a @retry") == Fault.LOST_REPLY.advice
    assert advice_on("lost_reply", "GET a", "GET a; GET a @retry") == BROKEN
    assert advice_on("lost_reply", "INCR a") == BROKEN


def test_a_watch_loop_that_commits_twice():
    plain = "MULTI; INCR a; EXEC"
    watched = f"WATCH a; {plain}"
    assert "ran twice" in advice_on("lost_reply", watched, f"{watched} @error; {watched}")
    assert "ran twice" not in advice_on("lost_reply", watched, f"{watched} @error")
    assert "ran twice" not in advice_on("lost_reply", plain, f"{plain} @error; {plain}")
    assert "ran twice" not in advice_on("lost_request", watched, f"{watched} @lost @error; {watched}")
    assert "ran twice" not in advice_on("lost_reply", "INCR a", f"INCR a @error; {watched}")


def test_a_restart_loses_scripts_and_subscriptions():
    assert advice_on("restart", "EVALSHA abc 0") == f"Load scripts again after NOSCRIPT. {BROKEN}"
    assert advice_on("restart", "SUBSCRIBE news") == f"Subscribe again. {BROKEN}"
    assert advice_on("lost_request", "SUBSCRIBE news") == BROKEN


def fix_of(script, pattern=Pattern.STALE_WRITE):
    data = "SET number -5; SET text hi; HSET hash n 5; RPUSH list a; SADD set a"
    return fix_for(Race(pattern, *run_of(script, data=data).requests, damaged=[], overlap=None))


@pytest.mark.parametrize(
    ("script", "beginning"),
    [
        ("GET new; SET new a", "Use SET NX and check its reply if the value is only created once. Or WATCH"),
        ("EXISTS new; SET new 1", "Use SET NX and check its reply if the value is only created once. For a"),
        ("HEXISTS hash new; HSET hash new a", "Use HSETNX"),
        ("GET number; SET number -4", "Change the number with INCRBY"),
        ("HGET hash n; HSET hash n 6", "Change the number with HINCRBY"),
        ("GET text; DEL text", "Use GETDEL"),
        ("LINDEX list 0; LPOP list", "Take the element"),
        ("LINDEX list 0; SET new a", "Take the element"),
        ("SCARD set; SADD set a", "Go on only if SADD returns 1"),
    ],
)
def test_one_command_replaces_the_requests_of_a_race(script, beginning):
    assert fix_of(script).startswith(beginning)


@pytest.mark.parametrize(
    "script",
    [
        "GET text; SET text ho",
        "EXISTS text; SET text ho",
        "GET number; SET other 1",
        "GET text; APPEND text ho",
        "GET new; DEL new",
        "SCARD set; DEL set",
        "SCARD set; SADD set b",
        "LINDEX list 0; RPUSH list b",
    ],
)
def test_other_races_need_a_transaction(script):
    assert fix_of(script).startswith("WATCH the key")


def test_the_other_patterns_of_races():
    assert fix_of("GET a; GET b", Pattern.TORN_READ).startswith("Read everything")
    assert fix_of("SET a 1; SET b 1", Pattern.HALF_WRITTEN).startswith("Do both writes")
