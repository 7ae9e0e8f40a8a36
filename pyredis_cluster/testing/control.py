"""FAULT RESET, WAIT, MIGRATE and EVENTS for nodes that all run in this process."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING

import hiredis

from pyredis_cluster.execution.interfaces.server_group import Control
from pyredis_cluster.execution.session import Session
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply
from pyredis_cluster.server.errors import MissingError
from pyredis_cluster.server.groups.kept_connection import KeptConnection
from pyredis_cluster.server.groups.readiness import driver_of
from pyredis_cluster.testing.obstacles import until_ready
from pyredis_cluster.testing.slot_migration import MigrationSteps, begun_target, owner_of, whole_owner

if TYPE_CHECKING:
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.server.groups.server_group import Member
    from pyredis_cluster.server.groups.work import Work
    from pyredis_cluster.testing.events import Timeline

_HALF = 0.5


class LocalControl(Control):
    """Controls the nodes that `members` returns. `reset` returns them to the state after their start."""

    def __init__(
        self,
        members: Callable[[], Sequence[Member]],
        reset: Callable[[], Awaitable[None]],
        timeline: Timeline,
        work: Work,
    ) -> None:
        self._members = members
        self._reset = reset
        self._timeline = timeline
        self._work = work
        self._resetting = asyncio.Lock()

    def reset(self, asking: Client, done: Callable[[Reply], object]) -> None:
        assert isinstance(asking, Session)
        member = next(each for each in self._running() if each.server.state is asking.server)
        kept = KeptConnection(member.server, asking)

        def finished(reply: Reply) -> None:
            # A node that was added after the start is gone now. Its client then moves to the first node.
            running = sorted(self._running(), key=lambda each: each is not member)
            kept.release(running[0].server if running else None, reply)
            done(reply)

        self._work.begin(self._reset_in_turn(), finished)

    async def _reset_in_turn(self) -> Reply:
        async with self._resetting:
            await self._reset()
        return OK

    def _running(self) -> list[Member]:
        return [each for each in self._members() if each.is_up]

    def wait(self, limit_ms: int, done: Callable[[Reply], object]) -> None:
        self._work.begin(until_ready(self._members, limit_ms / 1000), done)

    def migrate(self, slots: range, port: int, done: Callable[[Reply], object], *, half: bool) -> None:
        self._work.begin(self._migrate(slots, port, half=half), done)

    async def _migrate(self, slots: range, port: int, *, half: bool) -> Reply:
        primaries = [each for each in self._running() if not driver_of(each).is_replica]
        try:
            for slot in slots:  # Check all slots before any of them moves.
                owner_of(slot, primaries)
            target = _target(slots[0], port, primaries)
            for slot in slots:
                source = await whole_owner(slot, target, primaries, MigrationSteps)
                if source is not target:
                    migration = MigrationSteps(slot, source, target)
                    migration.open()
                    await (migration.move_keys(_HALF) if half else migration.finish(primaries))
                    await asyncio.sleep(0)  # Serve clients, and let the nodes hear each other.
        except (MissingError, hiredis.ReplyError) as error:
            raise CommandError(f"ERR cannot migrate: {error}") from None
        return target.port

    def events(self, done: Callable[[Reply], object]) -> None:
        done([str(event).encode() for event in self._timeline.events])


def _target(slot: int, port: int, primaries: Sequence[Member]) -> Member:
    """The primary on `port`; if that is 0, the one to which `slot` should move. Raises MissingError."""
    if port:
        named = next((each for each in primaries if each.port == port), None)
        if named is None:
            raise MissingError(f"no primary runs on port {port}")
        return named
    if len(primaries) == 1:
        raise MissingError("there is no other primary")
    owner = owner_of(slot, primaries)
    return begun_target(slot, owner, primaries) or primaries[(primaries.index(owner) + 1) % len(primaries)]
