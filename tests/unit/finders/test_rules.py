"""The rules of the bug search, on records that are built by hand."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.faults import Fault, When
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lost_data import derived_at
from pyredis_cluster.finders.judge.rules import RULES, judge
from pyredis_cluster.finders.points import Moment, Point, parse_point
from pyredis_cluster.finders.project import Place, Role
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import (
    Break,
    Call,
    Effect,
    Injection,
    Listener,
    Overlap,
    Run,
    SecondCall,
    Sent,
)
from pyredis_cluster.finders.values import ErrorReply

HERE = Place("app.py:1", "app.py::work")
CLOSED = Failure(Verdict.CLIENT_ERROR, "closed", is_of_connection=True)
WRONG = Failure(Verdict.WRONG_RESULT, "assert", classes=frozenset({"AssertionError"}))
SLIP = Failure(Verdict.WRONG_RESULT, "AttributeError", slip=HERE)
NOSCRIPT = Failure(Verdict.CLIENT_ERROR, "NoScriptError", classes=frozenset({"NoScriptError"}))
HANG = Failure(Verdict.NO_END, "")
AWAY = [Listener((b"SUBSCRIBE", b"a"), is_absent=True)]


def run_of(script, point=None, *, raises=None, returns=None, missed=None, caller=UNKNOWN, **fields):
    """One call. `incr a 1t` leaves the key a with the value 1 and a TTL, and `del a -` removes it.

    After `!` the client raises a connection error, and with `+` it has sent the request again.
    `> CODE` is an error reply.
    """
    data, requests, trips = {b"kept": KeyState("string", items=((b"value", None),))}, [], []
    connection, data[b"timed"] = 0, data[b"kept"]._replace(has_ttl=True)
    for text, _, code in (each.partition(" > ") for each in script.split("; ")):
        command, key, *value = text.strip("+!").encode().split()
        connection += text.startswith("+")
        name, before = command.decode(), {key: data.get(key)}
        for each in value:
            data[key] = None if each == b"-" else KeyState("string", each.endswith(b"t"), 1, ((each, None),))
        moment = Moment(name, 1 + sum(each.command == name for each in requests))
        sent = Sent(
            len(requests) + 1, moment, ((command, key),), hash((name, key)), [key], list(Fault), bool(value)
        )
        sent = replace(
            sent, connection=connection, caller=caller, ending=When.AFTER, is_claim=name == "setnx"
        )
        effect, reply = Effect.CHANGE if value else Effect.READ, before[key] and before[key].items[0][0]
        requests.append(
            sent := replace(
                sent,
                before=before,
                after={key: data.get(key)},
                effect=effect,
                reply=ErrorReply(code) if code else reply,
            )
        )
        earlier = trips.pop().requests if text.startswith("+") else ()
        trips.append(Call((*earlier, sent), error=CLOSED if text.endswith("!") else None, role=Role.CLIENT))
        connection += text.endswith("!")
    call = Call(tuple(requests), tuple(trips), returns, raises, place=HERE)
    run = Run(
        call.requests, (call,), tuple(Break(call, CLOSED, HERE, missed) for each in trips if each.error)
    )
    of_fault = {name: fields.pop(name) for name in Injection._fields if name in fields}
    return replace(run, injection=Injection(point, point and run.request_at(point), **of_fault), **fields)


def pair_of(script, turns):
    """Two calls, whose numbers for each request are in `turns`."""
    requests = run_of(script).requests
    own = [tuple(sent for sent in requests if turns[sent.number - 1] == turn) for turn in "01"]
    return Run(requests, tuple(map(Call, own)))


def case(rule, normal, point, faulted, *, usual=None, follow_up=None, repetition="same", **fields):
    run = run_of(faulted, parse_point(point), **fields)
    return rule, Evidence(
        run_of(normal, returns=usual),
        run,
        follow_up,
        run_of(normal, returns=usual if repetition == "same" else repetition),
    )


def crash(rule, script, fault=Fault.APP_CRASH):
    normal = run_of(script)
    return rule, derived_at(Point(fault, normal.requests[-1].moment), normal)


RAISED = {"raises": CLOSED, "failure": CLOSED}
FAILED = {"failure": WRONG}
GET = "get a", "lost_request:get:1", "get a!"
PUSH = "rpush a 1", "lost_request:rpush:1", "rpush a!"
LISTEN = "subscribe a", "restart:subscribe:1", "subscribe a!"
SCAN = "scan a", "reordered:scan:1", "scan a"
SILENCE = "get a", "black_hole:get:1", "get a"
FAILOVER = "get a", "kill:get:1", "get a"
RELOAD = "evalsha a; script-load a; evalsha a"
SERIAL = [[pair_of("get a; set a 1; get a; set a 2", turns)] for turns in ("0011", "1100")]
LOST_UPDATE = Overlap(0, [pair_of("get a; get a; set a 1; set a 1", "0110")], SERIAL)
RELAPSED = {"second_call": SecondCall(CLOSED), **RAISED}
CASES = [
    crash("removed_ttl", "set timed 2", Fault.NO_FAULT),
    crash(None, "set a 1t; set a 2", Fault.NO_FAULT),
    crash(None, "set timed 2t", Fault.NO_FAULT),
    case(None, "set a 1t; set a 2; del a -", "lost_request:del:1", "set a 1t; set a 2; del a!"),
    case(
        "expiry_race",
        "set a 1t; get a; get b; incr a 2t",
        "expiry:incr:1",
        "set a 1t; get a; get b; incr a 1",
    ),
    case(None, "set a 1t; incr a 2t", "expiry:incr:1", "set a 1t; incr a 1"),
    case("lost_script", "evalsha a", "script_flush:evalsha:1", "evalsha a > NOSCRIPT"),
    case(None, "evalsha a", "script_flush:evalsha:1", "evalsha a > NOSCRIPT; script-load a; evalsha a"),
    case("demoted_primary", "set a 1; set b 1", "readonly:set:1", "set a > READONLY; set b > READONLY"),
    case(None, "set a 1", "readonly:set:1", "set a > READONLY; set a > READONLY; +set a 1"),
    case("swallowed_error", *PUSH, usual="id-a", returns="id-b", repetition="id-c", **FAILED),
    case("error_reported", *PUSH, usual="id-a", returns=False, repetition="id-c", **FAILED),
    case("swallowed_error", *PUSH, usual=("a", 450), returns=("a", 450), **FAILED),
    case("race_condition", "get a", "concurrent_call:get:1", "get a", overlaps=[LOST_UPDATE]),
    crash("lost_data", "del kept -; set b value"),
    crash(None, "del kept -; set b other"),
    crash(None, "set b value; del kept -"),
    case("wrong_except", *GET, missed=HERE, **RAISED),
    case("broken_handler", *GET, raises=SLIP, failure=SLIP),
    case("lost_ttl", "incr a 1; expire a 1t", "lost_request:expire:1", "incr a 1; expire a!", **RAISED),
    case("lost_ttl", "incr x 1; expire x 1t", "lost_request:expire:1", "incr y 1; expire y!"),
    case(None, "incr a 1t", "expiry:incr:1", "incr a 1"),
    case("stuck_lock", "setnx a 1; del a -", "lost_request:del:1", "setnx a 1; del a!", **RAISED),
    case("client_retry", "setnx lock 1t", "lost_reply:setnx:1", "setnx lock 1t; +setnx lock", **FAILED),
    case("client_retry", "setnx a 1t", "lost_reply:setnx:1", "setnx a 1t; +setnx a", **FAILED),
    case("error_reported", "setnx a 1t; del a -", "lost_request:del:1", "setnx a 1t; del a!", **RAISED),
    case(None, "setnx a 1t; get a; del a -", "expiry:get:1", "setnx a 1t; get a -; setnx a 2t"),
    case("applied_twice", "incr a 1", "lost_reply:incr:1", "incr a 1!; incr a 2"),
    case(None, "set a 1", "lost_reply:set:1", "set a 1!; set a 1"),
    case(None, "sadd a 1; srem a -; sadd a 1", "lost_reply:sadd:1", "sadd a 1; +sadd a; srem a -; sadd a 1"),
    case("client_retry", "incr a 1", "lost_reply:incr:1", "incr a 1; +incr a 2"),
    case("client_retry", "hsetnx a 1; hsetnx a", "lost_reply:hsetnx:1", "hsetnx a 1; +hsetnx a", **FAILED),
    case("dead_listener", *LISTEN, listeners=AWAY, **FAILED),
    case("slow_listener", *LISTEN, listeners=AWAY, follow_up=Run(), **FAILED),
    case("error_reported", *LISTEN, listeners=AWAY, **RAISED),
    case("no_recovery", *GET, follow_up=Run(second_call=SecondCall(keeps_connections=True)), **RELAPSED),
    case("error_reported", *GET, follow_up=Run(second_call=SecondCall(CLOSED)), **RELAPSED),
    case("swallowed_error", *PUSH, **FAILED),
    case("swallowed_error", "publish a", "lost_request:publish:1", "publish a!", **FAILED),
    case("swallowed_error", "lpop a -", "lost_reply:lpop:1", "lpop a -!", returns=False, **FAILED),
    case("error_reported", *PUSH, usual=True, returns=False, **FAILED),
    case("error_reported", *PUSH, raises=CLOSED, **FAILED),
    case("degraded", *GET, **FAILED),
    case("degraded", "set a 1t", "lost_request:set:1", "set a!", **FAILED),
    case("degraded", "get a; set a 1", "lost_request:set:1", "get a; set a!", **FAILED),
    case("no_timeout", *SILENCE, failure=HANG),
    case("hang", *GET, failure=HANG),
    case("script_reload", RELOAD, "restart:evalsha:2", RELOAD, raises=NOSCRIPT, failure=NOSCRIPT),
    case("unexpected_error", "evalsha a", "kill:evalsha:1", "evalsha a", expired={b"a"}, failure=NOSCRIPT),
    case("scan_duplicate", *SCAN, follow_up=Run(), **FAILED),
    case("reply_order", *SCAN, usual=(1, 2), returns=(2, 1), **FAILED),
    case("wrong_result", *SCAN, usual=(1, 2), returns=(), **FAILED),
    case("key_expired", *FAILOVER, expired={b"a"}, **FAILED),
    case("wrong_result", *FAILOVER, expired={b"unrelated"}, **FAILED),
    case("wrong_result", *FAILOVER, expired={b"a"}, raises=SLIP, failure=SLIP),
    case("delay", "get a", "late_reply:get:1", "get a", was_only_slow=True, **FAILED),
    case("allowed", *FAILOVER, is_allowed=True, **FAILED),
    case("uncaught_disconnect", *SILENCE, failure=Failure(Verdict.EXIT_CODE, "", last_error="ECONNRESET")),
    case("command_failed", *SILENCE, failure=Failure(Verdict.EXIT_CODE, "")),
]


@pytest.mark.parametrize(("rule", "evidence"), CASES)
def test_the_verdict(rule, evidence):
    assert [each.name for each, _ in judge(evidence)] == [rule] * bool(rule)


def test_each_rule_has_a_case():
    assert {rule for rule, _ in CASES} == {None, *RULES}


def test_a_timeout_that_is_set_is_not_advised():
    _, evidence = case("no_timeout", *SILENCE, failure=HANG, caller=Caller(timeout_s=60))
    assert judge(evidence)[0][1].advice.startswith("socket_timeout is 60 s")


@pytest.mark.parametrize(
    ("write", "result", "is_error"), [("rpush", 1, True), ("rpush", None, False), ("hincrby", 1, False)]
)
def test_a_swallowed_error_is_proven_only_by_work_that_is_lost_silently(write, result, is_error):
    scripts = f"{write} a 1", f"lost_request:{write}:1", f"{write} a!"
    ((rule, match),) = judge(case("", *scripts, usual=1, returns=result, **FAILED)[1])
    assert (rule.name, match.is_proven) == ("swallowed_error", is_error)


def test_a_dead_listener_is_not_blamed_on_the_handler_of_another_connection():
    _, evidence = case("dead_listener", *LISTEN, listeners=AWAY, **FAILED)
    (other,), listening = evidence.run.breaks, Place("app.py:9", "app.py::listen")
    run = replace(evidence.run, breaks=(other, other._replace(handler=listening, is_fatal=True)))
    assert [match.place for _, match in judge(replace(evidence, run=run))] == [listening]


@pytest.mark.parametrize("is_followed", [True, False])
def test_a_listener_in_another_process_may_have_exited_with_its_error(is_followed):
    _, evidence = case("dead_listener", "get a; get b", "restart:get:1", "get a", listeners=AWAY, **FAILED)
    known = Call(evidence.normal.requests[: 1 + is_followed])
    ((_, match),) = judge(replace(evidence, normal=replace(evidence.normal, calls=(known,))))
    assert match.is_proven == is_followed
