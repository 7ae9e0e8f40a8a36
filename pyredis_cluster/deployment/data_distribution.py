"""Spreads the initial data over the shards of a deployment whose nodes have just started."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.data.clearing import forget_history
from pyredis_cluster.deployment.initial_data.content import InitialData
from pyredis_cluster.deployment.initial_data.keeper import DataKeeper
from pyredis_cluster.deployment.node import (
    LocalNode,
    data_keeper_of,
    delete_snapshot,
    driver_of,
    set_data_keeper,
)
from pyredis_cluster.deployment.readiness import Shard
from pyredis_cluster.protocol.slots import SLOT_COUNT, key_slot
from pyredis_cluster.server.errors import InitialDataError, StateError

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.deployment.data.undo_log import Location
    from pyredis_cluster.deployment.initial_data.choices import LoadChoices

CatchUp = Callable[[], Awaitable[None]]
"""Waits until all replicas have the data of their primaries."""


async def read_initial_data(
    files: Sequence[str],
    config: Config,
    choices: LoadChoices,
    now_ms: int,
    *,
    show_progress: Callable[[str], None] = lambda text: None,
    may_be_reset: bool = True,
    keeps_expiry_times: bool = True,
) -> tuple[DataDistributor, str]:
    """Read `files` for nodes with this `config`. Return a distributor of their data, and a summary for users.

    The keyword arguments are those of `DataDistributor`. Raises InitialDataError.
    """
    from pyredis_cluster.deployment.initial_data.reading import InitialDataReader

    data, summary = await InitialDataReader(config, now_ms, show_progress, choices).read(files)
    distributor = DataDistributor(
        data, show_progress, may_be_reset=may_be_reset, keeps_expiry_times=keeps_expiry_times
    )
    return distributor, summary


class DataDistributor:
    """`show_progress` often gets a text that says how far the first `load` is.

    Unless the nodes `may_be_reset`, they do not follow their changes, which would take ever more memory.
    The first load `keeps_expiry_times`, or else moves them as a reset does, so that the TTLs stay the same.
    """

    def __init__(
        self,
        data: InitialData,
        show_progress: Callable[[str], None] = lambda text: None,
        *,
        may_be_reset: bool = True,
        keeps_expiry_times: bool = True,
    ) -> None:
        self._data = data
        self._show_progress = show_progress
        self.may_be_reset = may_be_reset
        self._parts: dict[int, InitialData] = {}
        """The part of each shard, by the port of its first primary."""
        self._keeps_expiry_times = keeps_expiry_times
        self._is_first = True
        self._written_count = 0

    async def load(self, shards: Sequence[Shard], catch_up: CatchUp) -> None:
        """Give empty nodes the initial data. Raises InitialDataError."""
        if self._is_first:
            self._parts = await self._split(shards)
        try:
            for shard in shards:
                await self._load_shard(shard, catch_up)
        except StateError as error:
            raise InitialDataError(f"Cannot load the initial data: {error}") from None
        if self._is_first:
            await _require_links_within_slots(shards)
        self._is_first = False

    async def _split(self, shards: Sequence[Shard]) -> dict[int, InitialData]:
        if not shards:
            raise InitialDataError(
                "Cannot load the initial data into a replica, which gets the data of its primary."
            )
        if len(shards) == 1:
            return {shards[0].primary.port: self._data}
        owners = [0] * SLOT_COUNT
        for shard in shards:
            for slot in await shard.primary.call(_slots_of):
                owners[slot] = shard.primary.port
        return self._data.split(owners)

    async def _load_shard(self, shard: Shard, catch_up: CatchUp) -> None:
        if all([await node.call(_can_take_over) for node in shard.nodes]):
            await self._take_over(shard, catch_up)
        else:
            await self._fill(shard, catch_up)
        for node in shard.nodes:
            await node.call(_finish, self.may_be_reset)

    async def _fill(self, shard: Shard, catch_up: CatchUp) -> None:
        part = self._parts[shard.primary.port]
        nodes = shard.nodes if self.may_be_reset else [shard.primary]
        for node in nodes:
            await node.call(_assign, part, self._is_first and self._keeps_expiry_times)
        await shard.primary.call(_begin_filling)
        while count := await shard.primary.call(_fill):
            await catch_up()  # A replica that falls far behind would be disconnected.
            await asyncio.tasks.sleep(0)
            self._count_written(count)
        await catch_up()
        for node in nodes:
            await node.call(_finish_filling)

    def _count_written(self, count: int) -> None:
        if self._is_first:
            self._written_count += count
            self._show_progress(f"loading keys ({100 * self._written_count // len(self._data.keys)} %)")

    async def _take_over(self, shard: Shard, catch_up: CatchUp) -> None:
        """After a reset has restarted the nodes, repair their earlier data instead of writing it all."""
        for node in shard.nodes:
            await node.call(_take_over)
        await self.gather_changes(shard)
        await shard.primary.call(_restore)
        await catch_up()
        for node in shard.replicas:
            await node.call(_restore)

    async def gather_changes(self, shard: Shard) -> None:
        """Before a primary returns to the initial data, tell it which keys have changed on its replicas."""
        for node in shard.replicas:
            await shard.primary.call(_add_changes, await node.call(_take_changes))


async def _require_links_within_slots(shards: Sequence[Shard]) -> None:
    """Raise InitialDataError for a compaction rule between two slots, which a cluster would ignore."""
    links: set[tuple[bytes, bytes]] = set()
    for shard in shards:
        links |= await shard.primary.call(_links_between_slots)
    for key, other in sorted(links):
        if (other, key) in links:
            names = " and ".join(repr(each.decode(errors="backslashreplace")) for each in (key, other))
            raise InitialDataError(
                f"Cannot load the initial data: a compaction rule links {names},"
                " which are in different slots."
                " Give both keys the same {hash tag}, or use a standalone server."
            )


def _links_between_slots(node: LocalNode) -> set[tuple[bytes, bytes]]:
    if node.server.cluster is None:
        return set()
    return {
        (key, other)
        for db in node.server.state.keyspace.databases
        for key, value in db.values.items()
        for other in value.linked_keys()
        if key_slot(key) != key_slot(other)
    }


def keep_present_data(node: LocalNode) -> None:
    """Make the data that a single server has loaded from its own files its initial data."""
    _assign(node, InitialData.of(node.server), keeps_expiry_times=True)
    _finish_filling(node)
    _data_of(node).remove_traces(node.server)


def _data_of(node: LocalNode) -> DataKeeper:
    data = data_keeper_of(node)
    assert data is not None
    return data


def _slots_of(node: LocalNode) -> list[int]:
    state = driver_of(node).core.state
    return [slot for slot, owner in enumerate(state.slots) if owner is state.myself]


def _assign(node: LocalNode, part: InitialData, keeps_expiry_times: bool) -> None:
    node.server.state.update_time()
    now_ms = part.time_ms if keeps_expiry_times else node.server.state.keyspace.now_ms
    set_data_keeper(node, DataKeeper(part, now_ms, node.server.state.keyspace.limits))


def _begin_filling(node: LocalNode) -> None:
    _data_of(node).begin_filling(node.server)


def _fill(node: LocalNode) -> int:
    return _data_of(node).fill(node.server)


def _finish_filling(node: LocalNode) -> None:
    _data_of(node).finish_filling(node.server)


def _can_take_over(node: LocalNode) -> bool:
    if node.server.config.flag("appendonly"):  # A new AOF needs all keys.
        return False
    data = data_keeper_of(node)
    return data is not None and data.is_following


def _take_over(node: LocalNode) -> None:
    _data_of(node).take_over(node.server)
    delete_snapshot(node)  # With the empty file of its first sync, a restarted replica would lack the keys.


def _take_changes(node: LocalNode) -> set[Location]:
    return _data_of(node).take_changes()


def _add_changes(node: LocalNode, locations: set[Location]) -> None:
    _data_of(node).also_changed |= locations


def _restore(node: LocalNode) -> None:
    _data_of(node).restore(node.server)


def _finish(node: LocalNode, may_be_reset: bool) -> None:
    forget_history(node.server.state)
    if may_be_reset:
        _data_of(node).remove_traces(node.server)
        node.server.persistence.changes_are_saved()
    else:
        set_data_keeper(node, None)
