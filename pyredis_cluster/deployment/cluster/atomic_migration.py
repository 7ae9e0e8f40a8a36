"""The atomic migration of slots from one primary to another, in Redis 8.4 or Valkey 9 and later."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cluster.migration.job import Outcome, Phase
from pyredis_cluster.deployment.cluster.membership import get_node_id
from pyredis_cluster.deployment.cluster.move_steps import owns
from pyredis_cluster.deployment.cluster.slot_migration import SlotMigration
from pyredis_cluster.deployment.node import LocalNode, get_cluster_driver
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.deployment.steps import run_step
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.slot_ranges import range_words, ranges_of
from pyredis_cluster.server.errors import UnsupportedError
from pyredis_cluster.version import is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.migration.driver import MigrationDriver

_PHASE_LIMIT_S: Final = 600.0
_PROPAGATION_LIMIT_S: Final = 2.0
_PHASES_AFTER_COPYING: Final = (Phase.WAITING_TO_PAUSE, Phase.WAITING_FOR_PAUSE, Phase.ENDED)


def _get_secret(node: LocalNode) -> bytes:
    return get_cluster_driver(node).core.state.secret


def _set_secret(node: LocalNode, secret: bytes) -> None:
    get_cluster_driver(node).core.state.secret = secret


class AtomicMigration(SlotMigration[MemberT]):
    """An atomic migration of slots, which a test can stop halfway.

    After `move_keys`, the keys are copied, but the target becomes the owner (the handover) only at `finish`.
    """

    pending_slots: Sequence[int] = ()
    """The slots that wait for the handover; empty after `finish`."""
    _name = ""
    _initiator: MemberT
    """The node that runs the migration: the target in Redis, the source in Valkey."""

    async def _begin(self) -> None:
        """Start the migration, as CLUSTER MIGRATION IMPORT (Redis) or CLUSTER MIGRATESLOTS (Valkey) does.

        Raises CommandError if it is refused, and ValueError if the version of the nodes has none.
        """
        words = range_words(ranges_of(self._slots))
        self._initiator = self.target
        if await self.source.call(_is_valkey):
            words = [b"SLOTSRANGE", *words, b"NODE", (await self.target.call(get_node_id)).encode()]
            self._initiator = self.source
        # Redis 8 nodes log in to each other with the lowest of their secrets, and may not have agreed yet.
        secret = min([await node.call(_get_secret) for node in self._cluster.running])
        for node in self._cluster.running:
            await node.call(_set_secret, secret)
        async with self._holding_source():
            self._name = await run_step(self._initiator, _start_migration, words)
            await self.source.call(_pause_before_handover, self._name, True)
        self.pending_slots = self._slots

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Wait until the target has copied all keys of the migrating slots. `part` is ignored.

        Returns an empty list of moved keys, because the source serves all keys until `finish` is called.
        Raises CommandError if the migration fails.
        """
        if not self._name:
            await self._begin()
        await self._wait_for_phase(_PHASES_AFTER_COPYING, "the keys are copied")
        return []

    async def move_all(self) -> None:
        """Move the slots without stopping halfway."""
        await self._begin()
        await self.finish()

    async def finish(self) -> None:
        """Hand the slots over, and wait until the source knows that. Raises CommandError if that fails."""

        async def has_source_let_go() -> bool:
            return not await self.source.query(partial(owns, slot=self.slot))

        async with self._cluster.operations.take_turn():
            self.pending_slots = ()
            if self.source.is_up:
                await run_step(self.source, _pause_before_handover, self._name, False)
            await self._wait_for_phase([Phase.ENDED], "the slots have moved")
            with suppress(TimeoutError):  # It is paused, or cut off.
                await until(has_source_let_go, _PROPAGATION_LIMIT_S, "the source knows the new owner")

    async def _wait_for_phase(self, phases: Collection[Phase], what: str) -> None:
        """Wait until the migration is in one of `phases`. Raises CommandError if it fails."""

        async def is_reached() -> bool:
            if not self._initiator.is_up:
                raise _migration_error("a node is down")
            both_are_up = self.source.is_up and self.target.is_up
            return await self._initiator.call(_has_reached_phase, self._name, phases, both_are_up)

        await until(is_reached, _PHASE_LIMIT_S, what)


def _get_migration_driver(node: LocalNode) -> MigrationDriver:
    """Update a node's time and return its `MigrationDriver`. Raises UnsupportedError for older versions."""
    node.server.state.update_time()
    if node.server.slot_migrations is None:
        raise UnsupportedError(
            "atomic slot migration needs Redis 8.4+ or Valkey 9.0+: set `redis-version` or `valkey-version`"
        )
    return node.server.slot_migrations


def _is_valkey(node: LocalNode) -> bool:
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
