"""The course of one fault, from the request at which it begins to the end of the test."""

from __future__ import annotations

import asyncio
import contextlib
import math
import threading
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.data.snapshot import apply_unchecked
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.finders.callers import is_application
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.inject.connections import cork, replies_withheld, vanished
from pyredis_cluster.finders.inject.reordering import reordering
from pyredis_cluster.finders.inject.restart import Restart
from pyredis_cluster.finders.inject.waiters import Waiter, waiters_among
from pyredis_cluster.finders.points import NotReachedError, Obstacle
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server import real_time
from pyredis_cluster.server.errors import MissingError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.cluster.slot_migration import MigrationSteps
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.inject.shard import Shard
    from pyredis_cluster.finders.inject.traffic import Traffic
    from pyredis_cluster.finders.record.arrival import Arrival

_LATE_S: Final = 6.0
"""The most that a reply is late. The usual timeouts of clients are shorter."""
_LOADING_S: Final = 1.0
_RIVAL_S: Final = 1.0
"""How long a request waits for another connection to use its key."""


class ActiveFault:
    """One fault at the request `arrival`, which `traffic` holds together with all others.

    Each fault is a coroutine with the name of its `Fault`. Traffic goes on when that returns, or when it
    calls `_last`. The coroutines raise the errors of `Shard`.
    """

    def __init__(
        self, arrival: Arrival, shard: Shard, traffic: Traffic, outage_s: float, *, scans_repeat: bool
    ) -> None:
        self._loop, self._scans_repeat = asyncio.get_running_loop(), scans_repeat
        self._due_s: float | None = None
        """When the current phase of a passing fault ends."""
        self._skipped_s: dict[object, float] = {}
        self._arrival = arrival
        self._shard, self._session = shard, arrival.session
        self._traffic = traffic
        self._outage_s = outage_s
        self._is_over = self._is_hurried = False
        self._woken = asyncio.Event()
        self._is_awaited: Callable[[Session, Arrival | None], bool] = lambda session, arrival: False
        self._has_come = False
        """Whether the awaited request has come."""
        self.when = When.BEFORE
        """When the fault has happened. A request that had to wait in one run may get its reply in another."""
        self.has_happened = False
        """Whether the fault has come about, and only lasts or is being undone."""
        self.lasts_for_good = False
        """Whether the fault has come about, and goes on until `end`."""
        self.was_only_slow = False
        """Whether the client has simply waited for a late reply."""
        self.events: list[Event] = []
        """The events until the test ended, if the fault lasted so long. Later ones only undo it."""
        self.waiters: list[Waiter] = []
        self.migration: MigrationSteps[LocalNode] | None = None
        """The migration that `reshard_half` has left open."""
        self._has_asked = self._has_forgotten = False

    async def cause(self, fault: Fault, when: When) -> None:
        """Cause the fault. One that lasts returns after `end`, when it is undone. Raises NotReachedError."""
        self._shard.deployment.on_end.append(self.end)
        try:
            if when is not When.BEFORE:
                await self._reply_first()
            elif fault.has(Trait.OF_NODES):
                await self._shard.catch_up()
            await getattr(self, f"_{fault.name.lower()}")()
        finally:
            self._shard.deployment.on_end.remove(self.end)

    def hear(self, session: Session, arrival: Arrival | None) -> None:
        """Called for each later request of the application. `arrival` is None if it gets no faults."""
        if self._is_awaited(session, arrival):
            self._has_come = True
            self._woken.set()

    def ends_migration(self, arrival: Arrival, node: LocalNode) -> bool:
        """Whether the open migration is to be finished before a later request to `node`.

        It is, once the client has dealt with the redirection. If the client goes to the target without
        ASKING, the slot stays open, since the end of the migration would hide that bug.
        """
        assert self.migration is not None
        self._has_asked |= arrival.follows_ask
        is_redirected = node is self.migration.target and arrival.keys == self._arrival.keys
        self._has_forgotten |= is_redirected and not self._has_asked
        return not (arrival.follows_ask or self._has_forgotten)

    def hurry(self) -> None:
        """Let a fault that would pass by itself, such as an outage, pass now."""
        self._is_hurried = True
        if not self.lasts_for_good:
            self._woken.set()

    def fast_forward(self, seconds: float) -> float:
        """Count a pause that the calling thread or task skips. Returns the part that this phase takes.

        The phase ends when one client has sat through it.
        """
        if (due_s := self._due_s) is None:
            return 0
        client = asyncio._get_running_loop() and asyncio.current_task(), threading.get_ident()
        skipped_s = self._skipped_s.get(client, 0)
        left_s = max(due_s - real_time.monotonic() - skipped_s, 0)
        self._skipped_s[client] = skipped_s + seconds
        if left_s <= seconds:
            self._due_s = None
            self._loop.call_soon_threadsafe(self._woken.set)
        return min(seconds, left_s)

    def end(self) -> None:
        """Let a fault that lasts end, because the test or its servers have ended."""
        self._is_over = True
        self._woken.set()

    async def _last(self, limit_s: float = math.inf, *, holds_client: bool = False) -> None:
        """Let traffic go on, and wait for `limit_s` real seconds, the awaited request, or `end`."""
        self.has_happened, self.lasts_for_good = True, limit_s == math.inf
        if self._is_hurried and not self._is_over:
            (self._woken.clear if self.lasts_for_good else self._woken.set)()
        self._traffic.suspended = self._session if holds_client else None
        self._traffic.resume()
        self._due_s, self._skipped_s = None if self.lasts_for_good else real_time.monotonic() + limit_s, {}
        timer = real_time.call_later(self._loop, limit_s, self._woken.set) if limit_s < math.inf else None
        try:
            await self._woken.wait()
        finally:
            self._due_s = None
            if timer is not None:
                timer.cancel()
        if not self._is_over:
            self._woken.clear()
        elif not self.events:
            self.events = list(self._shard.deployment.place.timeline.events)

    async def _reply_first(self) -> None:
        """Execute the request, and send any reply so that it arrives together with the fault."""
        await self._shard.catch_up()
        with replies_withheld(self._session):
            self._traffic.release(self._session)
            if (when := self._arrival.ending) is None:
                raise NotReachedError(Obstacle("the request was within a transaction"))
            self.when = when
            # A slow script has to end, and an acknowledged write must not be lost.
            if when is When.AFTER:
                await self._until_replied()
            await self._shard.catch_up()
            cork(self._session)

    async def _until_replied(self) -> None:
        await until(lambda: self._session.blocked is None or self._is_over, math.inf, "")
        if self._session.blocked is not None:
            raise MissingError("the request was still waiting at the end")

    async def _run_alone(self) -> None:
        """Execute the request, and wait until it completes. Later requests of its client stay held."""
        self._traffic.release(self._session)
        if self._session.blocked is not None:
            # The command may wait for another client.
            self._traffic.suspended = self._session
            self._traffic.resume()
            await self._until_replied()
            self._traffic.stop()

    def _note_waiters(self, nodes: Iterable[LocalNode]) -> None:
        sessions = [each for node in nodes for each in node.server.state.sessions.values()]
        self.waiters = waiters_among(filter(is_application, sessions))

    async def _lost_reply(self) -> None:
        """Lose the reply of a command such as BLPOP, which may come long after the request."""
        self._session.set_reply_mode(off=True)
        await self._run_alone()
        if not self._session.is_closing:
            self._session.close(after_flush=False)

    async def _late_reply(self) -> None:
        with replies_withheld(self._session):
            # Requests that came together with this one run now, and so do not count as the next.
            self._traffic.resume()
            self._is_awaited = lambda session, arrival: session is self._session
            await self._last(min(_LATE_S, self._outage_s))
            self.was_only_slow = not (self._has_come or self._is_over or self._session.is_closing)

    async def _black_hole(self) -> None:
        self.waiters = waiters_among([self._session])
        if self._session.is_closing:
            raise NotReachedError(Obstacle("the connection was closed"))
        faults = NodeFaults(self._shard.node.server)
        number = faults.black_hole(client_id=self._session.id)
        try:
            await self._last(holds_client=True)
        finally:
            if not self._session.is_closing:
                self._session.close(after_flush=False)
            faults.heal(number)

    async def _race(self) -> None:
        held = self._arrival

        def is_rival(session: Session, other: Arrival | None) -> bool:
            if other is None or other.is_queued or not (held.may_write or other.may_write):
                return False
            return not set(held.keys).isdisjoint(other.keys)

        self._is_awaited = is_rival
        await self._last(_RIVAL_S, holds_client=True)
        if not self._has_come:
            raise NotReachedError(Obstacle("no other connection used the key meanwhile"))

    async def _expiry(self) -> None:
        if (expiry_ms := self._arrival.expiry_ms) is not None:  # Else it has just expired by itself.
            self._shard.expire_until(expiry_ms)

    async def _script_flush(self) -> None:
        apply_unchecked(self._shard.node.server, [[b"SCRIPT", b"FLUSH"]])

    async def _reordered(self) -> None:
        with reordering(self._session.server.table, self._arrival.keys, repeats=self._scans_repeat):
            await self._last()

    async def _lost_write(self) -> None:
        self._shard.hold_replication()
        await self._run_alone()
        await self._kill()

    async def _kill(self) -> None:
        self._note_waiters([self._shard.node])
        await self._shard.replace_primary(self._shard.node.kill)
        await self._shard.bring_back()

    async def _dead(self) -> None:
        self._note_waiters([self._shard.node])
        await self._shard.replace_primary(self._shard.node.kill)
        await self._last()
        await self._shard.bring_back()

    async def _frozen(self) -> None:
        node = self._shard.node
        self._note_waiters([node])
        with contextlib.ExitStack() as silence:
            await self._shard.replace_primary(lambda: silence.enter_context(vanished(node)))
            await self._last()
        await self._shard.bring_back()

    async def _restart(self) -> None:
        self._note_waiters([self._shard.node])
        await Restart(self._shard.node).recover()
        await self._shard.until_whole()

    async def _outage(self) -> None:
        shard = self._shard
        # A replica that was back before its primary could be promoted.
        nodes = sorted(shard.deployment.running, key=lambda node: node.is_replica)
        self._note_waiters(nodes)
        restarts = list(map(Restart, nodes))
        with self._traffic.servers_away():
            await self._last(self._outage_s)
            for restart in restarts:
                shard.require_running()
                await restart.recover()
            with shard.loading():
                await self._last(_LOADING_S)
            await shard.until_whole()

    async def _failover(self) -> None:
        await self._shard.fail_over()

    async def _readonly(self) -> None:
        await self._shard.switch_endpoint()

    async def _reshard_half(self) -> None:
        key = self._arrival.keys[0]
        self.migration = await self._shard.begin_migration(key_slot(key), key)

    async def _reshard_moved(self) -> None:
        key = self._arrival.keys[0]
        await self._shard.finish_migration(await self._shard.begin_migration(key_slot(key), key))
