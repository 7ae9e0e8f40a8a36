"""Derives the evidence for the points that need no run of their own from the normal run."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Call, Injection, Run, Sent

_ASSUMED_CALL_LENGTH: Final = 4
"""If calls are unknown, this many consecutive requests of one connection count as a call."""


def derived_at(point: Point, normal: Run) -> Evidence:
    """The evidence for a point of `no_fault` or `app_crash`."""
    request = normal.request_at(point)
    assert request is not None
    if point.fault is Fault.NO_FAULT:
        return Evidence(normal, replace(normal, injection=Injection(point, request), breaks=()))
    return _crash_before(request, point, normal)


def _crash_before(request: Sent, point: Point, normal: Run) -> Evidence:
    """The evidence of a run whose only call ends with `request`, which has no effect."""
    call = normal.call_of(request)
    if call is None:
        call = _assumed_call(request, normal)
        normal = replace(normal, calls=(call,))
    hit = replace(request, has_written=False, before={}, after={})
    requests = (*call.requests[: call.requests.index(request)], hit)
    run = Run(requests, calls=(Call(requests),), injection=Injection(point, hit), passwords=normal.passwords)
    return Evidence(normal, run)


def _assumed_call(last: Sent, run: Run) -> Call:
    requests = [sent for sent in run.requests[: last.number] if sent.connection == last.connection]
    return Call(tuple(requests[-_ASSUMED_CALL_LENGTH:]))
