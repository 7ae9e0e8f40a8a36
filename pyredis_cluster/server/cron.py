"""Runs the periodic tasks of a server. `hz` times a second, it checks which of them are due."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.host import Timer

Task = Callable[[int], object]
"""A function that is called with the current time in milliseconds."""

Schedule = Callable[[float, Callable[[], None]], "Timer"]

_FIRST_RUN_MS = 1


class DueWork(NamedTuple):
    """When a periodic task next has an effect, so that a test's clock does not jump over that."""

    name: str
    delay_ms: float
    """Infinite for never, and negative for overdue work."""
    can_wait: bool = False
    """Whether this server would not notice if work of this name were done late, here or on another server."""


class Cron:
    """Runs periodic tasks, in the order in which they were added."""

    def __init__(
        self, schedule: Schedule, now_ms: Callable[[], int], monotonic_ns: Callable[[], int]
    ) -> None:
        """`schedule` is `Server.call_later`, which postpones timers while the server is frozen."""
        self._schedule = schedule
        self._now_ms = now_ms
        self._monotonic_ns = monotonic_ns
        self._tasks: list[tuple[int, Task]] = []
        self._due_work: list[Callable[[], DueWork]] = []
        self._timer: Timer | None = None
        self._interval_ms = 100
        self.is_paused = False
        """Whether the periodic tasks are paused (DEBUG PAUSE-CRON)."""
        self.runs = 0
        """The number of cron runs so far. Each run calls all tasks that are due."""
        self.elapsed_ns = 0
        """The total duration of all cron runs, in nanoseconds."""

    def every(self, interval_ms: int, task: Task, *, due: Callable[[], DueWork] | None = None) -> None:
        """Run `task` about every `interval_ms` milliseconds; 0 means `hz` times a second.

        As in Redis, the interval is counted in ticks, so a pause of the server makes no task due.
        A task that waits for a deadline of its own needs `due`, which tells that deadline.
        """
        self._tasks.append((interval_ms, task))
        if due is not None:
            self._due_work.append(due)

    def list_due_work(self) -> list[DueWork]:
        """Return the next deadline of each task that has deadlines."""
        return [due() for due in self._due_work]

    def set_hz(self, hz: int) -> None:
        """Set how many times a second to check which tasks are due."""
        self._interval_ms = 1000 // max(hz, 1)

    def start(self) -> None:
        """Start running the tasks. All run for the first time after 1 ms, as in Redis."""
        self._timer = self._schedule(_FIRST_RUN_MS, self._tick)

    def stop(self) -> None:
        """Stop running the tasks."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def resume(self) -> None:
        """After `stop`, run the tasks now, and then as before."""
        self._tick()

    def _tick(self) -> None:
        # The next run is scheduled first, so that a failing task does not stop all later runs.
        self._timer = self._schedule(self._interval_ms, self._tick)
        if self.is_paused:
            return
        started_ns = self._monotonic_ns()
        now_ms = self._now_ms()
        tick, self.runs = self.runs, self.runs + 1
        for interval_ms, task in self._tasks:
            if interval_ms <= self._interval_ms or tick % (interval_ms // self._interval_ms) == 0:
                task(now_ms)
        self.elapsed_ns += self._monotonic_ns() - started_ns
