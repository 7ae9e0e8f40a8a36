"""Decides how long a search waits for a run, and which slow faults it need not wait for again."""

from __future__ import annotations

import math
from collections import defaultdict
from typing import Final

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.faults import SILENT, SLOW, Fault, When
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.record.failures import Run
from pyredis_cluster.finders.strict import Choice
from pyredis_cluster.server import real_time

_MOST_HANGS: Final = 3
_SILENCE_S: Final = 30.0
_WAIT_S: Final = 0.9
"""A run has really waited if it takes so much longer than its test may."""
_MOST_WAITING_S: Final = 30.0
"""An impatient search spends so long on the application's own waits, for each kind."""
_MOST_PAIRING_S: Final = 45.0


class TimeBudget:
    """A search ends within `limit_s`. One that `is_impatient` cannot overlap its runs, and so waits less."""

    def __init__(self, choice: Choice, limit_s: float = math.inf, *, is_impatient: bool = False) -> None:
        self._choice, self._is_impatient = choice, is_impatient
        self._end_s = real_time.monotonic() + limit_s
        self._middle_s = real_time.monotonic() + limit_s / 2
        self._waited_out: set[object] = set()
        self._waited_s: dict[Fault, float] = defaultdict(float)

    def limit_s(self, test: Test, step: Step | None) -> float:
        """The time limit for the run of a step, or for a control."""
        base_s = 10.0 if self._is_impatient else 30.0
        if step is not None and step.point.fault in SILENT:
            client = _client_of(step)
            # Without these settings, only a timeout of the application can end the wait in time.
            may_notice = client.has_keepalive or 0 < (client.timeout_s or 0) < _SILENCE_S
            base_s = _SILENCE_S if may_notice or not client.client else 2
        elif step is not None and step.point.fault is Fault.CONCURRENT_CALL:
            base_s += 30 * test.duration_s  # The calls are played many times.
        limit_s = self._choice.timeout_s or base_s + 5 * test.duration_s
        return limit_s + self._choice.waiting_s(step.point if step else None)

    @property
    def has_half_left(self) -> bool:
        """Whether less than half of the search's time has passed."""
        return real_time.monotonic() < self._middle_s

    def note(self, step: Step, run: Run) -> None:
        """Note how long a run has waited, and for whom."""
        waited_s, fault = run.duration_s - 2 * step.test.duration_s, step.point.fault
        if fault is Fault.CONCURRENT_CALL:
            self._waited_s[fault] += run.duration_s
        if fault not in SLOW or waited_s < _WAIT_S or (run.failure and run.failure.is_endless):
            return
        operation = run.hit and run.hit.operation
        if run.breaks and not (operation and operation.ended_s - operation.began_s > _WAIT_S):
            self._waited_s[fault] += waited_s
        elif _client_of(step).client and fault is not Fault.RACE:
            self._waited_out.add(wait_of(step))
        else:
            self._waited_s[fault] += _MOST_WAITING_S / 3

    def reason_to_skip(self, step: Step, hangs: int) -> str:
        """Why a step is not worth its time, after so many `hangs` like its own; else an empty string."""
        if real_time.monotonic() + 2 * self.limit_s(step.test, step) > self._end_s:
            return "beyond the time limit"
        if hangs >= (1 if self._is_impatient else _MOST_HANGS):
            return "after a similar hang"
        if self._is_impatient and wait_of(step) in self._waited_out:
            return "because they would repeat a long wait"
        most_s = _MOST_PAIRING_S if step.point.fault is Fault.CONCURRENT_CALL else _MOST_WAITING_S
        is_spent = self._is_impatient and self._waited_s[step.point.fault] >= most_s
        return "because their kinds take long" * is_spent


def wait_of(step: Step) -> object:
    """The steps that share this wait alike. For a slow fault, that depends on the client and not the line."""
    client, fault = _client_of(step), step.point.fault
    if fault not in SLOW:
        return step.site, fault
    return fault, client.client, client.timeout_s, client.has_keepalive, step.point.when is When.WAITING


def _client_of(step: Step) -> Caller:
    """The caller of the request, or else of another in its test, whose client's settings are known."""
    if step.sent.caller.client:
        return step.sent.caller
    return next((each.caller for each in step.test.run.requests if each.caller.client), UNKNOWN)
