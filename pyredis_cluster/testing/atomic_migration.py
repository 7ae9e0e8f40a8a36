"""The atomic migration of slots from one primary to another, in Redis 8.4 or Valkey 9 and later."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pyredis_cluster.cluster.migration.job import Job, Outcome, Phase
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.slot_ranges import range_words, ranges_of
from pyredis_cluster.testing.node import until
from pyredis_cluster.testing.slot_migration import SlotMigration
from pyredis_cluster.version import is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.migration.driver import MigrationDriver
    from pyredis_cluster.testing.cluster_node import ClusterNode

_LIMIT_S = 600.0
_NEWS_S = 2.0
"""How long to wait for all nodes to learn the new owner of the slots; paused or partitioned ones cannot."""


def _driver_of(node: ClusterNode) -> MigrationDriver:
    driver = node.server.slot_migrations
    if driver is None:
        raise ValueError(
            "atomic slot migration needs redis-version 8.4 or valkey-version 9.0, or a later one"
        )
    return driver


def share_secret(nodes: Iterable[ClusterNode]) -> None:
    """Give all running nodes the same internal secret, with which Redis 8 nodes log in to each other.

    The nodes would agree on the lowest secret over the cluster bus, but a test may start a migration sooner.
    """
    states = [node.core.state for node in nodes if node.is_up]
    lowest = min((state.secret for state in states), default=b"")
    for state in states:
        state.secret = lowest


class AtomicMigration(SlotMigration):
    """An atomic migration of `slots` that waits before the handover until `finish` is called.

    Raises ValueError if the version of the nodes has no atomic migration.
    """

    _job: Job
    """The migration's state on the node that started it: the target in Redis, the source in Valkey."""

    def __init__(self, slots: Sequence[int], source: ClusterNode, target: ClusterNode) -> None:
        super().__init__(slots[0], source, target)
        self._slots = slots
        self._exporter = _driver_of(source)
        self._is_valkey = is_valkey(source.server.state.version)
        self._starter = self._exporter if self._is_valkey else _driver_of(target)
        self._servers = source.server, target.server

    def open(self) -> None:
        """Start the migration, as CLUSTER MIGRATION IMPORT (Redis) or CLUSTER MIGRATESLOTS (Valkey) does.

        Raises CommandError if it is refused.
        """
        words = range_words(ranges_of(self._slots))
        if self._is_valkey:
            words = [b"SLOTSRANGE", *words, b"NODE", self.target.node_id.encode()]
        for server in self._servers:
            server.state.update_time()
        self._starter.start(words)
        self._job = self._starter.migrations.jobs[-1]
        self._exporter.hold(self._job.name, True)

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Wait until the target has copied all keys of the migrating slots. `part` is ignored.

        Returns an empty list of moved keys, because the source serves all keys until `finish` is called.
        Raises CommandError if the migration fails.
        """
        copied = (Phase.WAITING_TO_PAUSE, Phase.WAITING_FOR_PAUSE, Phase.ENDED)
        await self._wait(lambda: self._job.phase in copied, "the keys are copied")
        return []

    async def finish(self, primaries: Iterable[ClusterNode] = ()) -> None:
        """Hand the slots over, and wait until the source and `primaries` know the new owner.

        Raises CommandError if the migration fails.
        """
        self._exporter.hold(self._job.name, False)
        await self._wait(lambda: self._job.phase is Phase.ENDED, "the slots have moved")
        views = [node.core.state for node in (self.source, *primaries) if node.is_up]
        with suppress(TimeoutError):
            await until(
                lambda: all(view.slots[self.slot] is view.lookup(self._job.target) for view in views),
                _NEWS_S,
                "the primaries know the new owner",
            )

    async def _wait(self, holds: Callable[[], bool], what: str) -> None:
        await until(lambda: holds() or any(each.stopped.is_set() for each in self._servers), _LIMIT_S, what)
        job, migrations = self._job, self._starter.migrations
        if not holds() or job.outcome not in (None, Outcome.SUCCESS):
            cause = (migrations.message_of(job) or migrations.state_of(job)) if holds() else "a node is down"
            # Cancel the failed migration, because a Redis node would otherwise retry it forever.
            self._starter.cancel(job.name)
            raise CommandError(f"ERR the slot migration has failed: {cause.strip()}")


async def move_atomically(
    owners: Mapping[int, ClusterNode], target: ClusterNode, primaries: Sequence[ClusterNode]
) -> None:
    """Move the slots in `owners` to `target`, with one migration for each owner. Raises CommandError."""
    for source in dict.fromkeys(owners.values()):
        if source is not target:
            migration = AtomicMigration([slot for slot in owners if owners[slot] is source], source, target)
            migration.open()
            await migration.finish(primaries)
