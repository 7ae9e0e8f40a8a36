"""The atomic migration of slots from one primary to another, in Redis 8.4 or Valkey 9 and later."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final, TypeVar

from pyredis_cluster.cluster.migration.job import Outcome, Phase
from pyredis_cluster.deployment.cluster.membership import id_of
from pyredis_cluster.deployment.cluster.slot_migration import MigrationSteps, standing_still
from pyredis_cluster.deployment.node import LocalNode, Member, driver_of
from pyredis_cluster.deployment.waiting import at_once, until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.slot_ranges import range_words, ranges_of
from pyredis_cluster.server.errors import UnsupportedError
from pyredis_cluster.version import is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.migration.driver import MigrationDriver

_MemberT = TypeVar("_MemberT", bound=Member)

_LIMIT_S: Final = 600.0
_NEWS_S: Final = 2.0
"""How long to wait for all nodes to learn the new owner of the slots; paused or partitioned ones cannot."""
_COPIED: Final = (Phase.WAITING_TO_PAUSE, Phase.WAITING_FOR_PAUSE, Phase.ENDED)


async def agree_on_secret(nodes: Iterable[Member]) -> None:
    """Give all running nodes the same internal secret, with which Redis 8 nodes log in to each other.

    The nodes would agree on the lowest secret over the cluster bus, but a test may start a migration sooner.
    """
    running = [node for node in nodes if node.is_up]
    lowest = min([await node.call(_secret, None) for node in running], default=b"")
    for node in running:
        await node.call(_secret, lowest)


def share_secret(nodes: Iterable[LocalNode]) -> None:
    """Do what `agree_on_secret` does, for nodes in this process."""
    at_once(agree_on_secret(nodes))


def _secret(node: LocalNode, new: bytes | None) -> bytes:
    state = driver_of(node).core.state
    state.secret = state.secret if new is None else new
    return state.secret


class AtomicMigration(MigrationSteps[_MemberT]):
    """An atomic migration of `slots` that waits before the handover until `finish` is called."""

    _name: str
    _starter: _MemberT
    """The node that runs the migration: the target in Redis, the source in Valkey."""

    def __init__(self, slots: Sequence[int], source: _MemberT, target: _MemberT) -> None:
        super().__init__(slots[0], source, target)
        self.held_slots = self._slots = slots
        """None are left once `finish` has been called."""

    async def begin(self) -> None:
        """Start the migration, as CLUSTER MIGRATION IMPORT (Redis) or CLUSTER MIGRATESLOTS (Valkey) does.

        Raises CommandError if it is refused, and ValueError if the version of the nodes has none.
        """
        words, self._starter = range_words(ranges_of(self._slots)), self.target
        if await self.source.call(_is_valkey):
            words = [b"SLOTSRANGE", *words, b"NODE", (await self.target.call(id_of)).encode()]
            self._starter = self.source
        async with standing_still(self.source):
            self._name = await self._starter.call(_start, words)
            await self.source.call(_hold, self._name, True)

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Wait until the target has copied all keys of the migrating slots. `part` is ignored.

        Returns an empty list of moved keys, because the source serves all keys until `finish` is called.
        Raises CommandError if the migration fails.
        """
        await self._wait(_COPIED, "the keys are copied")
        return []

    async def finish(self, primaries: Iterable[_MemberT] = ()) -> None:
        """Hand the slots over, and wait until the source and `primaries` know the new owner.

        Raises CommandError if the migration fails.
        """
        self.held_slots = ()
        if self.source.is_up:
            await self.source.call(_hold, self._name, False)
        await self._wait([Phase.ENDED], "the slots have moved")
        nodes, target_id = (self.source, *primaries), await self.target.call(id_of)

        async def is_known() -> bool:
            return all([await node.call(_owner_id, self.slot) == target_id for node in nodes if node.is_up])

        with suppress(TimeoutError):
            await until(is_known, _NEWS_S, "the primaries know the new owner")

    async def _wait(self, phases: Collection[Phase], what: str) -> None:
        async def is_reached() -> bool:
            if self._starter.is_up:
                are_up = self.source.is_up and self.target.is_up
                return await self._starter.call(_has_reached, self._name, phases, are_up)
            raise _failure("a node is down")

        await until(is_reached, _LIMIT_S, what)


async def move_atomically(
    owners: Mapping[int, _MemberT], target: _MemberT, primaries: Sequence[_MemberT]
) -> None:
    """Move the slots in `owners` to `target`, with one migration for each owner. Raises CommandError."""
    for source in dict.fromkeys(owners.values()):
        if source is not target:
            migration = AtomicMigration([slot for slot in owners if owners[slot] is source], source, target)
            await migration.begin()
            await migration.finish(primaries)


def _migrations_of(node: LocalNode) -> MigrationDriver:
    node.server.state.update_time()
    if node.server.slot_migrations is None:
        raise UnsupportedError(
            "atomic slot migration needs redis-version 8.4 or valkey-version 9.0, or a later one"
        )
    return node.server.slot_migrations


def _is_valkey(node: LocalNode) -> bool:
    return bool(_migrations_of(node)) and is_valkey(node.server.state.version)


def _start(node: LocalNode, words: list[bytes]) -> str:
    driver = _migrations_of(node)
    driver.start(words)
    job = driver.migrations.jobs[-1]
    driver.watched[job.name] = job
    return job.name


def _hold(node: LocalNode, name: str, on: bool) -> None:
    _migrations_of(node).hold(name, on)


def _owner_id(node: LocalNode, slot: int) -> str:
    owner = driver_of(node).core.state.slots[slot]
    return owner.node_id if owner is not None else ""


def _has_reached(node: LocalNode, name: str, phases: Collection[Phase], are_up: bool) -> bool:
    """Whether a migration is in one of these phases. Raises CommandError if it has failed."""
    driver = _migrations_of(node)
    migrations = driver.migrations
    job = driver.watched.get(name)
    if job is None:  # The node has been started again.
        raise _failure("a node is down")
    is_reached = job.phase in phases
    if job.outcome in (None, Outcome.SUCCESS) if is_reached else are_up:
        return is_reached
    cause = (migrations.message_of(job) or migrations.state_of(job)) if is_reached else "a node is down"
    driver.cancel(name)  # A Redis node would otherwise retry forever.
    raise _failure(cause)


def _failure(cause: str) -> CommandError:
    return CommandError(f"ERR the slot migration has failed: {cause.strip()}")
