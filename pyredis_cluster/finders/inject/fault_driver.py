"""Runs the steps of one fault in a task while all requests wait, and records whether the fault happened."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.finders.inject.active_fault import ActiveFault, FaultSettings
from pyredis_cluster.finders.inject.delay_timer import DelayTimer
from pyredis_cluster.finders.points import NotReachedError, Obstacle, Point
from pyredis_cluster.finders.record.runs import Injection, SentRequest, Timing
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server.errors import MissingError, StartError, StateError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.execution.session import Request
    from pyredis_cluster.finders.inject.listeners import Listeners
    from pyredis_cluster.finders.inject.own_errors import OwnErrors
    from pyredis_cluster.finders.inject.shard import Shard
    from pyredis_cluster.finders.inject.traffic import Traffic
    from pyredis_cluster.finders.record.incoming import IncomingRequest

INJECTION_ERRORS: Final = (
    TimeoutError,
    MissingError,
    StateError,
    StartError,
    CommandError,
    hiredis.ReplyError,
)
"""The errors that mean that a fault could not be injected. Only MissingError is blamed on the test."""
_POLL_INTERVAL_S: Final = 0.002


class PendingRequest(NamedTuple):
    """A request that the node of `shard` has received, but not run yet.

    `incoming` is the live request, and `sent` is its entry in the run's record. Calling `execute` runs the
    request and records its outcome.
    """

    incoming: IncomingRequest
    sent: SentRequest
    shard: Shard
    execute: Callable[[], None]


class FaultDriver:
    """Runs the task that injects the fault of one run, and records the outcome in `injection`.

    Call its methods in the servers' event loop, unless their docstrings allow any thread.
    """

    def __init__(
        self, traffic: Traffic, listeners: Listeners, own_errors: OwnErrors, settings: FaultSettings
    ) -> None:
        self._traffic = traffic
        self._listeners = listeners
        self._own_errors = own_errors
        self._settings = settings
        self.injection = Injection()
        """The outcome so far. It is replaced as a whole, because the test's thread reads it."""
        self.shard: Shard | None = None
        """The node and replicas into which the fault was injected; None before that."""
        self.active: ActiveFault | None = None
        self.loop: asyncio.AbstractEventLoop | None = None
        self._task: asyncio.Task[None] | None = None
        self._delayed_request: PendingRequest | None = None
        self._delay = DelayTimer()
        self._final_timing: Timing | None = None

    def update_injection(self, **fields: Any) -> None:
        """Update the record of the fault's outcome, `injection`, with these field values."""
        self.injection = self.injection._replace(**fields)

    def activate(
        self, point: Point, request: PendingRequest, cause: Callable[[ActiveFault], Awaitable[None]]
    ) -> None:
        """Make this request and all others wait, and inject the fault by running `cause` in a task."""
        self.shard = request.shard
        self.active = ActiveFault(
            request.incoming,
            request.shard,
            traffic=self._traffic,
            listeners=self._listeners,
            settings=self._settings,
            delay=self._delay,
        )
        self.delay_requests_during(request, self.active.run(point, cause))

    def delay_requests_during(self, request: PendingRequest, work: Coroutine[Any, Any, None]) -> None:
        """Make this request and all others wait, while the coroutine `work` changes the servers in a task."""
        self._delayed_request = request
        self._delay.start()
        self._traffic.stop()
        self._traffic.hold(request.incoming.session, request.incoming.argv)
        self.loop = asyncio.get_running_loop()
        self._task = self.loop.create_task(self._work_then_resume(work))

    def take_delayed_request(self, argv: Request) -> PendingRequest | None:
        """Return the request that `delay_requests_during` made wait, if `argv` is that request.

        A delayed request passes the interceptor again when it is released. It is returned only once. In all
        other cases, return None.
        """
        delayed = self._delayed_request
        if delayed is None or argv is not delayed.incoming.argv:
            return None
        self._delayed_request = None
        return delayed

    async def _work_then_resume(self, work: Coroutine[Any, Any, None]) -> None:
        """Await the coroutine `work`, and then let all requests run again.

        If `work` fails to inject the fault, record the reason in `injection`.
        """
        try:
            await work
        except NotReachedError as error:
            self.update_injection(faulted_request=None, obstacle=error.obstacle, is_void=True)
        except INJECTION_ERRORS as error:
            # A fault that has happened counts, even if it cannot be undone.
            if self.active is None or not self.active.has_happened:
                obstacle = _obstacle_from_error(error)
                self.update_injection(
                    faulted_request=None, obstacle=obstacle, is_void=obstacle.is_our_failure
                )
        except Exception:
            with self._own_errors.record():
                raise
        finally:
            self._delay.stop()
            self._traffic.suspended_client = None
            self._traffic.resume()

    def end_early(self, *, only_temporary: bool) -> None:
        """End the fault now. With `only_temporary`, keep a permanent one. Any thread may call this."""
        if self.active is None or self.loop is None or self.loop.is_closed():
            return
        if only_temporary:
            self.loop.call_soon_threadsafe(self.active.end_if_temporary)
        else:
            self._freeze_timing()
            self.loop.call_soon_threadsafe(self.active.end)

    def _freeze_timing(self) -> Timing:
        """Return the fault's timing at the end of the test. Later delays have no effect on its result."""
        if self._final_timing is None:
            delay_s = self._delay.read_s()
            if self.active is None:
                self._final_timing = Timing(delay_s)
            else:
                self._final_timing = Timing(delay_s, self.active.planned_s, self.active.has_reply_come_alone)
        return self._final_timing

    def backoff_pauses(self, seconds: float) -> Iterator[float]:
        """Yield the durations that a client should really sleep, in place of a retry pause of `seconds`.

        Before the fault, that is the full pause. Afterwards, the pause is skipped and the fault is shortened
        by the same time, so the client sleeps only while the servers recover. Any thread may call this.
        """
        # Read these first: the fault may begin in the servers' thread during the full pause.
        active = self.active
        task = self._task
        if self.injection.faulted_request is None:
            yield seconds
        if active is None or task is None:
            return
        while seconds > 0 and not task.done() and not active.is_permanent:
            seconds -= active.fast_forward(seconds) + _POLL_INTERVAL_S
            yield _POLL_INTERVAL_S

    async def wait_until_over(self) -> None:
        """Wait until the fault is over, or has become permanent."""
        active = self.active
        task = self._task
        if active is not None and task is not None:
            await until(lambda: task.done() or active.is_permanent, math.inf, "")

    async def end(self) -> None:
        """End the fault, and wait until its task has undone it."""
        self.end_early(only_temporary=False)
        if self._task is not None:
            await self._task

    def record(self) -> Injection:
        """Return the fault's outcome, with the timeline and whether disconnected clients have reconnected."""
        injection = self.injection._replace(
            events=self._events(), listeners=self._listeners.record(), timing=self._freeze_timing()
        )
        if self.active is None:
            return injection
        return injection._replace(when=self.active.when, was_only_slow=self.active.was_only_slow)

    def _events(self) -> tuple[Event, ...]:
        """Return the events of the faulted deployment, without those from undoing the fault."""
        if self.active is not None and self.active.events:
            return tuple(self.active.events)
        if self.shard is not None:
            return tuple(self.shard.deployment.node_host.timeline.events)
        return ()


def _obstacle_from_error(error: Exception) -> Obstacle:
    """Return the reason, for the report, why a fault could not be injected, and whether it is our bug."""
    if isinstance(error, MissingError):
        return Obstacle(f"the fault could not be injected ({error})")
    reason = f"pyredis-cluster failed to cause the fault ({type(error).__name__}: {error})"
    return Obstacle(reason, is_our_failure=True)
