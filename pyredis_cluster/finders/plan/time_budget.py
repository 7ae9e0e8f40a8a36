"""Sets the time limits of a search, and postpones steps that take too long.

A *step* is one injection point in one test. Its *share* is the time that all its runs may take together.
A step that needs more is tried again after all others, with twice the share.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from typing import Final

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.points import RAISE_BUDGET, RAISE_TIME_LIMIT, Obstacle, Point
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.interpreter import real_time

OUT_OF_TIME: Final = Obstacle("beyond the time limit", RAISE_TIME_LIMIT)
OUT_OF_SHARE: Final = Obstacle("the check used up its share of the time limit", RAISE_BUDGET)
_MAX_SHARE_COUNT: Final = 12
"""With many steps, each gets a twelfth of the time. With its fixtures' teardown, that is under a tenth."""
_MIN_SHARE_S: Final = 5.0
"""The smallest share. A short search should finish a few steps, rather than give up on all."""
_MIN_RUNS_PER_SHARE: Final = 3
"""A share is long enough for this many runs without a fault, or a slow test could never be searched."""
_SHARES_PER_CONFIRMATION: Final = 3
"""The time for repeating a race search that has found a bug. On a busy machine, one share is too little."""
_MAX_HANGS: Final = 3
_RUN_LIMIT_S: Final = 30.0
_HURRIED_RUN_LIMIT_S: Final = 10.0
_SILENCE_LIMIT_S: Final = 30.0
_UNNOTICED_SILENCE_LIMIT_S: Final = 2.0
"""The time to wait on a silent connection if the client has neither keepalive nor a short timeout."""
_MIN_WAIT_S: Final = 0.9
"""A run counts as having waited if it takes this much longer than twice its test's normal duration."""
_MAX_WAITING_S: Final = 30.0
"""Once the application has waited this long because of one fault, further steps with it are postponed."""
_PAIR_REPETITIONS: Final = 100
"""About how many times the race search repeats a pair of calls. It is used for the time limit."""


class TimeBudget:
    """Decides how long each run may take, and which steps to postpone or skip for lack of time.

    The whole search stops after `limit_s`. With `is_hurried`, which is the default unless the user sets a
    budget, each step gets only a share of that time, and long waits are not repeated.
    """

    def __init__(self, choice: FaultChoice, limit_s: float = math.inf, *, is_hurried: bool = False) -> None:
        self._choice = choice
        self._is_hurried = is_hurried
        self._end_s = real_time.monotonic() + limit_s
        self._half_limit_s = limit_s / 2
        self._limit_s = limit_s
        self.point_count = _MAX_SHARE_COUNT
        """The number of injection points that need a run. If they are few, each gets more time."""
        self._traced_durations_s: dict[Test, float] = {}
        self._long_wait_keys: set[object] = set()
        """The `wait_key` of each step that has caused a long wait."""
        self._spent_s: dict[Fault, float] = defaultdict(float)
        """For each fault, the time spent on waits, race searches and steps that ran out of time."""
        self._overruns: Counter[tuple[Test, Point]] = Counter()
        """How often each step has run out of its share."""
        self._overrun_keys: set[object] = set()
        """The `wait_key` of each of these steps, except for race searches."""
        self._raced_functions: set[str] = set()
        self._unnoticed_silences: set[object] = set()
        """The `wait_key` of each step in which the client kept waiting on a silent connection."""

    def note_normal(self, test: Test, duration_s: float) -> None:
        """Record how long a test took without a fault, while it was traced."""
        self._traced_durations_s[test] = duration_s

    def _normal_duration_s(self, test: Test) -> float:
        """Return the duration of a test without a fault: the longer of its first and its traced run."""
        return max(test.run.duration_s, self._traced_durations_s.get(test, 0))

    def share_s(self, step: Step) -> float:
        """Return the seconds that all runs of one step may take together."""
        if not self._is_hurried or self._choice.timeout_s:
            return math.inf
        share_count = min(max(self.point_count, 2), _MAX_SHARE_COUNT)
        share_s = self._limit_s / share_count
        running_s = _MIN_RUNS_PER_SHARE * self._normal_duration_s(step.test)
        waiting_s = 2 * self._choice.waiting_s(step.point)
        first_share_s = max(share_s, running_s + waiting_s, _MIN_SHARE_S)
        return first_share_s * 2.0 ** self._overruns[step.test, step.point]

    def note_cut_short(self, step: Step) -> None:
        """Record that a step ran out of its share of the time, so that similar steps can be postponed."""
        self._spent_s[step.point.fault] += self.share_s(step)
        self._overruns[step.test, step.point] += 1
        if not step.calls:
            self._overrun_keys.add(wait_key(step))

    def limit_s(self, test: Test, step: Step | None) -> float:
        """Return the time limit for one run of a test. `step` is None for a run without a fault."""
        if step is not None and step.calls and self.share_s(step) < math.inf:
            return _SHARES_PER_CONFIRMATION * self.share_s(step)  # `TimeShare` limits the first run.
        limit_s = self._choice.timeout_s
        if limit_s is None:
            limit_s = self._base_limit_s(step) + 5 * self._normal_duration_s(test)
        if step is not None:
            limit_s += self._choice.waiting_s(step.point)
        return limit_s

    def _base_limit_s(self, step: Step | None) -> float:
        """Return the part of a run's time limit that does not depend on the duration of its test."""
        base_s = _HURRIED_RUN_LIMIT_S if self._is_hurried else _RUN_LIMIT_S
        if step is None:
            return base_s
        if step.point.fault.has(Trait.SILENT):
            if _may_notice_silence(_caller_with_client_settings(step)):
                return _SILENCE_LIMIT_S
            return _UNNOTICED_SILENCE_LIMIT_S
        return base_s + _PAIR_REPETITIONS * sum(call.duration_s for call in step.calls)

    @property
    def left_s(self) -> float:
        """The time until the search ends. It is negative afterwards."""
        return self._end_s - real_time.monotonic()

    @property
    def has_half_left(self) -> bool:
        """Whether less than half of the search's time has passed."""
        return self.left_s >= self._half_limit_s

    def note(self, step: Step, run: Run) -> None:
        """Record the time that a run has spent on waiting, so that later steps can avoid such waits.

        A wait in the Redis client would be the same at every call site, so steps that would repeat it are
        skipped from now on. Other waits, and race searches, count against their fault's share.
        """
        fault = step.point.fault
        if step.calls:
            self._spent_s[fault] += run.duration_s
            if run.faulted_request is not None:
                self._raced_functions.update(step.functions)
        is_timeout = run.failure is not None and run.failure.is_timeout
        if is_timeout and fault.has(Trait.SILENT) and not run.connection_failures:
            self._unnoticed_silences.add(wait_key(step))
        waited_s = run.duration_s - 2 * self._normal_duration_s(step.test)
        if not fault.has(Trait.SLOW) or waited_s < _MIN_WAIT_S:
            return
        if is_timeout:  # Hangs have their own limit.
            return
        if _has_application_waited(run):
            self._spent_s[fault] += waited_s
        elif _caller_with_client_settings(step).client and fault is not Fault.RACE:
            # The client has waited, and would do the same at any other call site.
            self._long_wait_keys.add(wait_key(step))
        else:
            # The wait cannot be ascribed to a client's settings, so allow three of them.
            self._spent_s[fault] += _MAX_WAITING_S / 3

    def find_obstacle(self, step: Step, hangs: int) -> Obstacle | None:
        """Return the reason to skip a step for lack of time, or None if it may run.

        `hangs` is the number of similar steps that have timed out.
        """
        max_hangs = 1 if self._is_hurried else _MAX_HANGS
        if hangs >= max_hangs:
            kind = step.point.fault.kind
            advice = f"Fix the hang that follows the {kind} fault, and search again."
            if wait_key(step) in self._unnoticed_silences:
                advice = "Make the client time out on a silent connection (no_timeout), and search again."
            return Obstacle(f"because an earlier {kind} fault caused a hang", advice)
        if self._is_hurried and wait_key(step) in self._long_wait_keys:
            return Obstacle("because they would repeat a long wait", RAISE_BUDGET)
        if step.test.run.duration_s > self.left_s:  # This comes last: more time lifts no other obstacle.
            return OUT_OF_TIME
        return None

    def should_postpone(self, step: Step) -> bool:
        """Return whether similar steps have taken so long that this one should wait for all others.

        The first race search of a function never waits.
        """
        if not self._is_hurried:
            return False
        spent_s = self._spent_s[step.point.fault]
        if step.calls:
            return spent_s >= self._half_limit_s and self._raced_functions.issuperset(step.functions)
        return spent_s >= _MAX_WAITING_S or wait_key(step) in self._overrun_keys


def wait_key(step: Step) -> object:
    """Return a value that is equal for steps that would cause the same wait.

    With a slow fault, such as an outage, the wait depends on the client's class and timeouts. With other
    faults, it depends on the call site.
    """
    fault = step.point.fault
    if not fault.has(Trait.SLOW):
        return step.site, fault
    client = _caller_with_client_settings(step)
    return fault, client.client, client.timeout_s, client.has_keepalive, step.point.when is When.WAITING


def _caller_with_client_settings(step: Step) -> Caller:
    """Return a `Caller` that has the client's timeout settings, or `UNKNOWN`.

    The caller of the step's own request is preferred to those of the test's other requests.
    """
    if step.sent.caller.client:
        return step.sent.caller
    for sent in step.test.run.requests:
        if sent.caller.client:
            return sent.caller
    return UNKNOWN


def _may_notice_silence(caller: Caller) -> bool:
    """Return whether the caller's client may time out on a silent connection. An unknown client may."""
    if not caller.client or caller.has_keepalive:
        return True
    return caller.timeout_s is not None and 0 < caller.timeout_s < _SILENCE_LIMIT_S


def _has_application_waited(run: Run) -> bool:
    """Return whether a slow run has waited in the application, and not in the Redis client.

    That is assumed if the client has raised a connection error, and is not known to have taken long.
    """
    if not run.connection_failures:
        return False
    operation = run.operation_of(run.faulted_request) if run.faulted_request else None
    return operation is None or operation.duration_s <= _MIN_WAIT_S
