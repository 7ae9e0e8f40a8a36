"""Builds the evidence for faults that need no run of their own, because the normal run shows their effect."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Call, Injection, Run, SentRequest

_ASSUMED_CALL_LENGTH: Final = 4
"""If calls are unknown, this many consecutive requests of one connection count as a call."""


def derive_evidence(point: Point, normal: Run) -> Evidence:
    """Build the evidence for a `no_fault` or `app_crash` point without running the test again.

    The requests of the normal run already show what would happen.
    """
    request = normal.request_at(point)
    assert request is not None
    if point.fault is Fault.NO_FAULT:
        return Evidence(normal, replace(normal, injection=Injection(point, request), connection_failures=()))
    return _simulate_crash_before(request, point, normal)


def _simulate_crash_before(request: SentRequest, point: Point, normal: Run) -> Evidence:
    """Return the evidence of a run in which the application dies just before `request` runs."""
    call = normal.call_of(request)
    if call is None:
        call = _guess_call(request, normal)
        normal = replace(normal, calls=(call,))
    faulted_request = replace(request, has_written=False, before={}, after={})
    requests = (*call.requests[: call.requests.index(request)], faulted_request)
    run = Run(
        requests,
        calls=(Call(requests),),
        injection=Injection(point, faulted_request),
        passwords=normal.passwords,
    )
    return Evidence(normal, run)


def _guess_call(last: SentRequest, run: Run) -> Call:
    """Return a stand-in for an untraced call: the request `last`, and the few before it on its connection."""
    requests = [sent for sent in run.requests[: last.number] if sent.connection == last.connection]
    return Call(tuple(requests[-_ASSUMED_CALL_LENGTH:]))
