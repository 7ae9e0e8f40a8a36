"""Recognizes runs in which a slow machine has changed what the client saw of the fault.

The rules still judge such a run. But it may have missed a bug, so its injection point is not checked.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from pyredis_cluster.finders.faults import Trait, When
from pyredis_cluster.finders.points import MISTIMED
from pyredis_cluster.finders.record.runs import Run

_TOLERATED_DELAY_S: Final = 1.0
"""A longer delay may have reached a time limit that we do not know, in the client or in the test."""


def mark_if_mistimed(run: Run) -> Run:
    """Return the run, with the obstacle `MISTIMED` if its fault did not reach the client as intended."""
    if run.faulted_request is None or run.injection.obstacle is not None:
        return run
    if _has_missed_its_moment(run) or _has_delayed_client(run) or _has_client_overslept(run):
        return replace(run, injection=run.injection._replace(obstacle=MISTIMED))
    return run


def _has_missed_its_moment(run: Run) -> bool:
    """Return whether a fault that was planned for an idle or a waiting client came at another moment."""
    injection = run.injection
    assert injection.point is not None
    if injection.point.when is When.WAITING:
        return injection.when is not When.WAITING
    return injection.timing.has_reply_come_alone


def _has_delayed_client(run: Run) -> bool:
    """Return whether the injection took so long that the client or the test may have given up."""
    assert run.injection.point is not None
    assert run.faulted_request is not None
    delay_s = run.injection.timing.delay_s
    caller = run.faulted_request.caller
    is_meant_to_wait = run.injection.point.fault.has(Trait.SLOW)
    if caller.timeout_s and delay_s >= caller.timeout_s and not is_meant_to_wait:
        return True
    if caller.client and run.failure is None and not run.connection_failures:
        return False  # We know the client's timeout, and nothing else has given up.
    return delay_s >= _TOLERATED_DELAY_S


def _has_client_overslept(run: Run) -> bool:
    """Return whether the client has accepted a late reply, although its timeout had passed."""
    assert run.faulted_request is not None
    timeout_s = run.faulted_request.caller.timeout_s
    if not timeout_s or not run.injection.was_only_slow:
        return False
    if run.faulted_request.ending is not When.AFTER:
        return False  # A subscriber or a blocked client may wait with another timeout.
    return run.injection.timing.planned_s > timeout_s
