"""Builds the evidence for the rules from scripts such as "INCR a; EXPIRE a 60 @lost @error".

A script has the requests of one call. These tags may follow a request:

    @lost       It does not reach the server.
    @error      The client raises a connection error, and uses a new connection afterwards.
    @NOSCRIPT   The server refuses it with this error; also @READONLY.
    @fault      It gets the fault. By default, that is the first with one of the tags above, or the first.
    @retry      The client sends it by itself on a new connection, within the same operation.
    @piped      It is in one pipeline with the previous request.
    @other      It uses another connection.
    @worker     Another task sends it.
    @package    An installed package sends it.
    @untraced   Its call is unknown.
    @unseen     It is not recorded. So "DEL a @unseen" stands for the expiry of a key.
"""

import dataclasses
from dataclasses import replace
from typing import NamedTuple

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.faults import Fault, When
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.derived import derive_evidence
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import find_follow_up, judge
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.project import Role, SourceLocation
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Call, ConnectionFailure, Injection, Listener, Run
from pyredis_cluster.finders.values import ErrorReply
from tests.unit.finders.judge.recording import Recording

WORK = SourceLocation("app.py:1", "app.py::work")
ELSEWHERE = SourceLocation("app.py:9", "app.py::listen")
HANDLER = SourceLocation("app.py:5", "app.py::handle")
PACKAGE = SourceLocation("lib.py:7", "lib.py::store")
REDIS_PY = SourceLocation("redis/client.py:1", "redis/client.py::execute_command")
GLIDE = SourceLocation("glide/core.py:1", "glide/core.py::set")
CALLER = Caller(source=WORK.line, function=WORK.function, origin="test_app.py:1")


def error(name, verdict=Verdict.WRONG_RESULT, **fields):
    """The record of an exception of this class."""
    return Failure(verdict, name, classes=frozenset({name}), kind=name, **fields)


CLOSED = error("ConnectionError", Verdict.CLIENT_ERROR, is_connection_error=True)
NOSCRIPT = error("NoScriptError", Verdict.CLIENT_ERROR)
WRONG = error("AssertionError")
CRASH = error("TypeError", crash_location=WORK)
CANCELLED = error("CancelledError")
HANG = Failure(Verdict.NO_END, "")
EXIT = Failure(Verdict.EXIT_CODE, "")
SUBSCRIBER = Listener((b"SUBSCRIBE", b"news"), is_absent=True)
CONSUMER = Listener((b"BLPOP", b"jobs", b"0"), is_absent=True)

_REFUSALS = {"NOSCRIPT", "READONLY"}
_FAULT_TAGS = {"lost", "error", *_REFUSALS}
_TAGS = {*_FAULT_TAGS, "fault", "retry", "piped", "other", "worker", "package", "untraced", "unseen"}


class _Script(NamedTuple):
    requests: str
    client: SourceLocation
    raised: Failure
    fields: dict


def call(script, *, client=REDIS_PY, raised=CLOSED, **fields):
    """A script with fields for its `Call` and its `ConnectionFailure`. @error raises `raised`."""
    return _Script(script, client, raised, {"location": WORK, "handler": HANDLER, **fields})


def _take(names, fields):
    return {name: fields.pop(name) for name in names if name in fields}


def _send(recording, request, tags, connection, caller):
    assert tags <= _TAGS
    if "worker" in tags:
        caller = caller._replace(origin="app.py::worker")
    if "package" in tags:
        caller = caller._replace(in_packages=(PACKAGE,))
    fields = {"caller": caller, "is_pipelined": "piped" in tags, "is_executed": "lost" not in tags}
    for code in tags & _REFUSALS:
        fields |= {"reply": ErrorReply(code), "ending": When.AFTER, "is_executed": False}
    return recording.send(request, "other" if "other" in tags else connection, **fields)


def _record(scripts, data, caller):
    """For each script, a dictionary of its requests with their tags."""
    recording = Recording(data)
    connection = 0
    numbered = [{} for _ in scripts]
    for script, tags_by_number in zip(scripts, numbered, strict=True):
        for text in script.requests.split("; "):
            request, *tags = text.split(" @")
            if "unseen" in tags:
                recording.server.run(request)
                continue
            if "retry" in tags:
                connection += 1
            sent = _send(recording, request, set(tags), connection, caller)
            tags_by_number[sent.number] = set(tags)
            if "error" in tags:
                connection += 1
    requests = recording.end()
    return [{requests[number - 1]: tags for number, tags in each.items()} for each in numbered]


def _trace(script, tagged):
    """The `Call` of a script, and its `ConnectionFailure`s."""
    requests = tuple(sent for sent in tagged if "untraced" not in tagged[sent])
    operations = []
    for sent in requests:
        earlier = operations.pop().requests if tagged[sent] & {"retry", "piped"} else ()
        raised = script.raised if "error" in tagged[sent] else None
        operations.append(Call((*earlier, sent), error=raised, location=script.client, began=sent.number))
    fields = dict(script.fields)
    of_break = _take(("handler", "missed_handler", "is_fatal"), fields)
    traced = Call(requests, tuple(operations), **fields)
    if traced.role is Role.CLIENT:
        traced = replace(traced, operations=())
    errors = [each.error for each in operations if each.error and each.error.is_connection_error]
    return traced, [ConnectionFailure(traced, raised, **of_break) for raised in errors]


def run_of(scripts, fault="no_fault", *, data="", is_traced=True, caller=None, **fields):
    """Record a script, a `call`, or a list of those. `fields` are those of `Run` and `Injection`."""
    scripts = scripts if isinstance(scripts, list) else [scripts]
    scripts = [call(each) if isinstance(each, str) else each for each in scripts]
    recorded = _record(scripts, data, caller or (CALLER if is_traced else UNKNOWN))
    tags = {sent: tags for tagged in recorded for sent, tags in tagged.items()}
    faulted_request = max(tags, key=lambda sent: ("fault" in tags[sent], bool(tags[sent] & _FAULT_TAGS)))
    injection = Injection(
        Point(Fault[fault.upper()], faulted_request.position),
        faulted_request,
        **_take(Injection._fields, fields),
    )
    traces = list(map(_trace, scripts, recorded)) if is_traced else []
    calls = tuple(traced for traced, _ in traces)
    breaks = tuple(broken for _, breaks in traces for broken in breaks)
    return Run(tuple(tags), calls, breaks, injection, **fields)


def faulted(fault, normal, run=None, *, caches=(), **fields):
    """The evidence of two runs, which are alike by default. `fields` go to `run_of` and `Evidence`.

    Without `is_traced`, the test is the command of `run`. A follow-up repeats the run unless it is given.
    """
    fields.setdefault("is_of_command", not fields.get("is_traced", True))
    follow_up = fields.pop("follow_up", None)
    of_evidence = _take([field.name for field in dataclasses.fields(Evidence)], fields)
    of_both = _take(("data", "is_traced", "caller"), fields)
    runs = run_of(normal, **of_both), run_of(run or normal, fault, **of_both, **fields)
    evidence = Evidence(*runs, caches=Caches(caches), **of_evidence)
    if find_follow_up(evidence):
        return replace(evidence, follow_up=follow_up or evidence.run)
    return evidence


def derived(fault, scripts, **fields):
    """The evidence for `app_crash` or `no_fault` at the request with @fault."""
    recorded = faulted(fault, scripts, **fields)
    evidence = derive_evidence(recorded.point, recorded.normal)
    return replace(evidence, caches=recorded.caches, is_of_command=recorded.is_of_command)


def verdict(evidence):
    """The level and rule of each match, such as "error lost_ttl"; None if there is none."""
    return ", ".join(f"{rule.level_of(match).value} {rule.name}" for rule, match in judge(evidence)) or None


def match_of(evidence):
    """The only match."""
    ((_, match),) = judge(evidence)
    return match
