"""The atomic migration of slots from one primary to another, in Redis 8.4 or Valkey 9 and later."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cluster.migration.job import Outcome, Phase
from pyredis_cluster.deployment.cluster.membership import get_node_id
from pyredis_cluster.deployment.cluster.move_steps import require_idle_primary
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.deployment.steps import holding, run_step
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.slot_ranges import range_words, ranges_of
from pyredis_cluster.server.errors import UnsupportedError
from pyredis_cluster.version import is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.migration.driver import MigrationDriver

_PHASE_LIMIT_S: Final = 600.0
_PROPAGATION_LIMIT_S: Final = 2.0
"""How long to wait for all nodes to learn the new owner of the slots; paused or partitioned ones cannot."""
_PHASES_AFTER_COPYING: Final = (Phase.WAITING_TO_PAUSE, Phase.WAITING_FOR_PAUSE, Phase.ENDED)


async def agree_on_secret(nodes: Iterable[Member]) -> None:
    """Give all running nodes the same internal secret, with which Redis 8 nodes log in to each other.

    The nodes would agree on the lowest secret over the cluster bus, but a test may start a migration sooner.
    """
    running = [node for node in nodes if node.is_up]
    lowest = min([await node.call(_get_secret) for node in running], default=b"")
    for node in running:
        await node.call(_set_secret, lowest)


def _get_secret(node: LocalNode) -> bytes:
    return get_cluster_driver(node).core.state.secret


def _set_secret(node: LocalNode, secret: bytes) -> None:
    get_cluster_driver(node).core.state.secret = secret


class AtomicMigration:
    """An atomic migration of `slots`, which a test can stop halfway.

    After `begin`, the keys are copied, but the target becomes the owner (the handover) only at `finish`.
    """

    _name: str
    _initiator: Member
    """The node that runs the migration: the target in Redis, the source in Valkey."""

    def __init__(
        self, slots: Sequence[int], source: Member, target: Member, primaries: Sequence[Member]
    ) -> None:
        self.slot = slots[0]
        self.source = source
        self.target = target
        self._primaries = primaries
        self.pending_slots = self._slots = slots
        """The slots that wait for the handover; empty after `finish`."""

    async def begin(self) -> None:
        """Start the migration, as CLUSTER MIGRATION IMPORT (Redis) or CLUSTER MIGRATESLOTS (Valkey) does.

        Raises CommandError if it is refused, and ValueError if the version of the nodes has none.
        """
        words = range_words(ranges_of(self._slots))
        self._initiator = self.target
        if await self.source.call(_is_valkey):
            words = [b"SLOTSRANGE", *words, b"NODE", (await self.target.call(get_node_id)).encode()]
            self._initiator = self.source
        await run_step(self.target, require_idle_primary)
        async with holding(self.source, require_idle_primary):
            self._name = await run_step(self._initiator, _start_migration, words)
            await self.source.call(_pause_before_handover, self._name, True)

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Wait until the target has copied all keys of the migrating slots. `part` is ignored.

        Returns an empty list of moved keys, because the source serves all keys until `finish` is called.
        Raises CommandError if the migration fails.
        """
        await self._wait_for_phase(_PHASES_AFTER_COPYING, "the keys are copied")
        return []

    async def finish(self) -> None:
        """Hand the slots over, and wait until the primaries know the new owner.

        Raises CommandError if the migration fails.
        """
        self.pending_slots = ()
        if self.source.is_up:
            await run_step(self.source, _pause_before_handover, self._name, False)
        await self._wait_for_phase([Phase.ENDED], "the slots have moved")
        target_id = await self.target.call(get_node_id)

        async def all_know_new_owner() -> bool:
            return all(
                [
                    await node.call(_get_owner_id, self.slot) == target_id
                    for node in self._primaries
                    if node.is_up
                ]
            )

        with suppress(TimeoutError):
            await until(all_know_new_owner, _PROPAGATION_LIMIT_S, "the primaries know the new owner")

    async def _wait_for_phase(self, phases: Collection[Phase], what: str) -> None:
        """Wait until the migration is in one of `phases`. Raises CommandError if it fails."""

        async def is_reached() -> bool:
            if not self._initiator.is_up:
                raise _migration_error("a node is down")
            both_are_up = self.source.is_up and self.target.is_up
            return await self._initiator.call(_has_reached_phase, self._name, phases, both_are_up)

        await until(is_reached, _PHASE_LIMIT_S, what)


async def move_atomically(
    slots_by_owner: Mapping[Member, Sequence[int]], target: Member, primaries: Sequence[Member]
) -> None:
    """Move slots to `target` with one migration for each owner. Raises CommandError if one fails."""
    for source, slots in slots_by_owner.items():
        if source is not target:
            migration = AtomicMigration(slots, source, target, primaries)
            await migration.begin()
            await migration.finish()


def _get_migration_driver(node: LocalNode) -> MigrationDriver:
    """Update a node's time and return its `MigrationDriver`. Raises UnsupportedError for older versions."""
    node.server.state.update_time()
    if node.server.slot_migrations is None:
        raise UnsupportedError(
            "atomic slot migration needs Redis 8.4+ or Valkey 9.0+: set `redis-version` or `valkey-version`"
        )
    return node.server.slot_migrations


def _is_valkey(node: LocalNode) -> bool:
    _get_migration_driver(node)  # This raises if the version has no atomic migration.
    return is_valkey(node.server.state.version)


def _start_migration(node: LocalNode, words: list[bytes]) -> str:
    """Start a migration with the arguments `words`, and return its name."""
    driver = _get_migration_driver(node)
    driver.start(words)
    job = driver.migrations.jobs[-1]
    driver.watched[job.name] = job
    return job.name


def _pause_before_handover(node: LocalNode, name: str, on: bool) -> None:
    """Make the migration `name` wait before it hands the slots over. With `on=False`, let it continue."""
    _get_migration_driver(node).hold(name, on)


def _get_owner_id(node: LocalNode, slot: int) -> str:
    owner = get_cluster_driver(node).core.state.slots[slot]
    return owner.node_id if owner is not None else ""


def _has_reached_phase(node: LocalNode, name: str, phases: Collection[Phase], both_are_up: bool) -> bool:
    """Return whether the migration `name` is in one of `phases`.

    `both_are_up` says whether source and target are running. If the migration has failed, or cannot finish
    because a node is down, raise CommandError.
    """
    driver = _get_migration_driver(node)
    migrations = driver.migrations
    job = driver.watched.get(name)
    if job is None:  # The node has restarted, and so has forgotten the migration.
        raise _migration_error("a node is down")
    if job.phase in phases:
        if job.outcome in (None, Outcome.SUCCESS):
            return True
        cause = migrations.message_of(job) or migrations.state_of(job)
    elif both_are_up:
        return False
    else:
        cause = "a node is down"
    driver.cancel(name)  # A Redis node would otherwise retry forever.
    raise _migration_error(cause)


def _migration_error(cause: str) -> CommandError:
    return CommandError(f"ERR the slot migration has failed: {cause.strip()}")
