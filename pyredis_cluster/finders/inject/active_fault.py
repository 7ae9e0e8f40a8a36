"""The state and shared steps of one fault, from its request to the end of the test."""

from __future__ import annotations

import asyncio
import math
import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.finders.callers import is_application
from pyredis_cluster.finders.faults import Trait, When
from pyredis_cluster.finders.inject.connections import CORK_S, cork, withhold_replies
from pyredis_cluster.finders.inject.delay_timer import DelayTimer
from pyredis_cluster.finders.inject.restart import keep_ports_open
from pyredis_cluster.finders.inject.waiters import find_waiters
from pyredis_cluster.finders.points import NotReachedError, Obstacle, Point
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.server.errors import MissingError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.inject.listeners import Listeners
    from pyredis_cluster.finders.inject.shard import Shard
    from pyredis_cluster.finders.inject.traffic import Traffic
    from pyredis_cluster.finders.record.incoming import IncomingRequest


class FaultSettings(NamedTuple):
    """The options of a run that change what its fault does. `outage_s` is the duration of an outage."""

    outage_s: float
    is_follow_up: bool
    """Whether this run repeats the fault in a milder form, to rule out a harmless cause of a failure."""


class ActiveFault:
    """A fault that is being injected, with the steps that several kinds of faults have in common.

    `incoming` is the request that gets the fault. At first, `traffic` keeps the requests of all clients
    waiting. This object also tracks how long the fault lasts, and stops `delay` during intended waits.
    """

    def __init__(
        self,
        incoming: IncomingRequest,
        shard: Shard,
        *,
        traffic: Traffic,
        listeners: Listeners,
        settings: FaultSettings,
        delay: DelayTimer,
    ) -> None:
        self.incoming = incoming
        self.session = incoming.session
        self.shard = shard
        self.traffic = traffic
        self.listeners = listeners
        self.settings = settings
        self.when = When.BEFORE
        """Whether the fault came before the request, after its reply, or while it was blocked.

        This can differ from the plan: a request that blocked in one run may get its reply at once in another.
        """
        self.has_happened = False
        """Whether the fault is fully in place, so that it counts even if it cannot be undone."""
        self.is_permanent = False
        """Whether the fault is in place, and lasts until `end` is called."""
        self.is_over = False
        """Whether `end` was called."""
        self.has_awaited_request = False
        """Whether the request that `wake_at` waits for has arrived."""
        self.was_only_slow = False
        """Whether the client waited for a late reply and got it, without giving up."""
        self.planned_s = 0.0
        """The real time spent in `keep_active`, up to its limits."""
        self.has_reply_come_alone = False
        """Whether the client got its reply well before a fault that was to come with it; see `cork`."""
        self.events: list[Event] = []
        """The timeline up to the end of the test, if the fault lasted that long.

        It is saved here to leave out the later events, which only undo the fault.
        """
        self._loop = asyncio.get_running_loop()
        self._delay = delay
        self._deadline_s: float | None = None
        """The monotonic time at which the current `keep_active` ends, if it has a limit."""
        self._skipped_s: dict[object, float] = {}
        """For each thread or task, the seconds of retry pauses that it has skipped in this `keep_active`."""
        self._skips_temporary_phases = False
        """Whether `end_if_temporary` was called, so that a `keep_active` with a limit returns at once."""
        self._wake_up = asyncio.Event()
        self._is_awaited: Callable[[Session, IncomingRequest | None], bool] = lambda session, incoming: False

    async def run(self, point: Point, cause: Callable[[ActiveFault], Awaitable[None]]) -> None:
        """Inject the fault by awaiting `cause`, before or after the request runs, as `point.when` says.

        Raises NotReachedError if the fault cannot be injected, and TimeoutError or MissingError as described
        in `Shard`.
        """
        self.shard.deployment.on_end.append(self.end)
        try:
            if point.when is not When.BEFORE:
                await self._reply_before_fault()
                if self.when is When.AFTER and not point.fault.has(Trait.SILENT):
                    # This runs when `cause` has killed the node, and the connection closes.
                    self._loop.call_soon(self._check_cork, real_time.monotonic())
            elif point.fault.has(Trait.OF_NODES):
                await self.shard.catch_up()
            await cause(self)
        finally:
            self.shard.deployment.on_end.remove(self.end)

    def _check_cork(self, corked_at_s: float) -> None:
        self.has_reply_come_alone = real_time.monotonic() - corked_at_s >= CORK_S

    def wake_at(self, is_awaited: Callable[[Session, IncomingRequest | None], bool]) -> None:
        """Make `keep_active` return at the first request for which `is_awaited` is true."""
        self._is_awaited = is_awaited

    def note_request(self, session: Session, incoming: IncomingRequest | None) -> None:
        """Make `keep_active` return if this is the request that `wake_at` waits for.

        `incoming` is None for a request that is not recorded, such as a handshake.
        """
        if self._is_awaited(session, incoming):
            self.has_awaited_request = True
            self._wake_up.set()

    def end_if_temporary(self) -> None:
        """End a temporary fault, such as an outage, now. A permanent fault continues."""
        self._skips_temporary_phases = True
        if not self.is_permanent:
            self._wake_up.set()

    def fast_forward(self, seconds: float) -> float:
        """Shorten a temporary fault, because a client skips a pause of `seconds` between its retries.

        The fault ends when the real time and the skipped pauses of one client add up to its duration. Returns
        the seconds by which it was shortened.
        """
        deadline_s = self._deadline_s  # The servers' thread may reset it.
        if deadline_s is None:
            return 0
        task = asyncio.current_task() if asyncio._get_running_loop() else None
        client = (task, threading.get_ident())
        skipped_s = self._skipped_s.get(client, 0)
        remaining_s = max(deadline_s - real_time.monotonic() - skipped_s, 0)
        self._skipped_s[client] = skipped_s + seconds
        if remaining_s <= seconds:
            self._deadline_s = None
            self._loop.call_soon_threadsafe(self._wake_up.set)
        return min(seconds, remaining_s)

    def end(self) -> None:
        """End the fault, even a permanent one, because the test has ended or its servers have stopped."""
        self.is_over = True
        self._wake_up.set()

    async def keep_active(self, limit_s: float = math.inf, *, keeps_client_waiting: bool = False) -> None:
        """Let requests run again, and leave the fault in place for up to `limit_s` real seconds.

        Returns earlier if the fault is ended, or if the request that `wake_at` waits for arrives. With
        `keeps_client_waiting`, the requests of the connection that got the fault still do not run.
        """
        self.has_happened = True
        self.is_permanent = limit_s == math.inf
        if self._skips_temporary_phases and not self.is_over:
            # After `end_if_temporary`, return at once if there is a limit. A permanent fault must stay.
            if self.is_permanent:
                self._wake_up.clear()
            else:
                self._wake_up.set()
        self.traffic.suspended_client = self.session if keeps_client_waiting else None
        self.traffic.resume()
        self._delay.stop()
        began_s = real_time.monotonic()
        await self._wait_until_woken(limit_s)
        waited_s = real_time.monotonic() - began_s
        self.planned_s += min(waited_s, limit_s)
        self._delay.add(max(waited_s - limit_s, 0))  # The timer is late if the process has stood still.
        self._delay.start()
        if not self.is_over:
            self._wake_up.clear()  # The fault may call `keep_active` again.
        elif not self.events:
            self.events = list(self.shard.deployment.node_host.timeline.events)

    async def _wait_until_woken(self, limit_s: float) -> None:
        """Wait until `_wake_up` is set, or for `limit_s` real seconds, which `fast_forward` can shorten."""
        if limit_s == math.inf:
            await self._wake_up.wait()
            return
        self._skipped_s = {}  # Other threads count their pauses as soon as `_deadline_s` is set.
        self._deadline_s = real_time.monotonic() + limit_s
        timer = real_time.call_later(self._loop, limit_s, self._wake_up.set)
        try:
            await self._wake_up.wait()
        finally:
            self._deadline_s = None
            timer.cancel()

    async def _reply_before_fault(self) -> None:
        """Run the request now, for a fault that comes after it.

        The reply is delayed, so that the client notices the fault before it can send its next request. Raises
        NotReachedError if the request is only queued in a transaction.
        """
        await self.shard.catch_up()
        with withhold_replies(self.session):
            self.traffic.release(self.session)
            when = self.incoming.ending
            if when is None:
                raise NotReachedError(Obstacle("the request was within a transaction"))
            self.when = when
            # Let a slow script finish, and let the replicas get the write, so that the fault cannot lose it.
            if when is When.AFTER:
                await self._wait_for_reply()
            await self.shard.catch_up()
            cork(self.session)

    async def _wait_for_reply(self) -> None:
        """Wait until the request is no longer blocked. Raises MissingError if the test ends first."""
        self._delay.stop()  # The client would wait without the fault, too.
        await until(lambda: self.session.blocked is None or self.is_over, math.inf, "")
        self._delay.start()
        if self.session.blocked is not None:
            raise MissingError("the request was still waiting when the test ended")

    async def run_request_alone(self) -> None:
        """Run only the request that gets the fault, and wait until it has completed.

        If it blocks, as BLPOP can, other clients may run meanwhile. Later requests of its own client keep
        waiting.
        """
        self.traffic.release(self.session)
        if self.session.blocked is not None:
            # The command may wait for another client.
            self.traffic.suspended_client = self.session
            self.traffic.resume()
            await self._wait_for_reply()
            self.traffic.stop()

    def close_connection(self) -> None:
        """Close the connection of the request, without sending its pending output."""
        if not self.session.is_closing:
            self.session.close(after_flush=False)

    def track_listeners(self, nodes: Iterable[LocalNode]) -> None:
        """Remember the application's subscribed or blocked clients on nodes that are about to be killed.

        The run later records whether these clients have reconnected.
        """
        for node in nodes:
            sessions = filter(is_application, node.server.state.sessions.values())
            self.listeners.add(find_waiters(sessions))

    async def kill_primary(self) -> None:
        """Kill the node that has received the request, and wait for the failover.

        Connections to an endpoint wait for the new primary.
        """
        self.track_listeners([self.shard.node])
        with keep_ports_open(self.shard.node, only_endpoint=True):
            await self.shard.replace_primary(self.shard.node.kill)
