"""Distributes the initial data over the shards of a deployment whose nodes have just started."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import TypeVar

from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.data.clearing import forget_history
from pyredis_cluster.deployment.data.conversion import rewrite_files, wait_for_background_job
from pyredis_cluster.deployment.data.undo_log import Location
from pyredis_cluster.deployment.initial_data.content import InitialData
from pyredis_cluster.deployment.initial_data.filling import Batch, make_batches
from pyredis_cluster.deployment.initial_data.keeper import DataKeeper, restore_definitions
from pyredis_cluster.deployment.initial_data.keys import InitialKeys
from pyredis_cluster.deployment.initial_data.reading import InitialDataReader
from pyredis_cluster.deployment.node import LocalNode, get_cluster_driver
from pyredis_cluster.deployment.node_state import Shard
from pyredis_cluster.deployment.options.spec import DeploymentSpec
from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.server.errors import InitialDataError, StateError
from pyredis_cluster.server.server import Server

_T = TypeVar("_T")
CatchUp = Callable[[], Awaitable[None]]
"""A function that waits until all replicas have the data of their primaries."""


class DataDistributor:
    """Splits the initial data by slot, and loads each part into its shard.

    `show_progress` is called with progress messages during `read` and the first `load`.

    `may_be_reset` says whether the nodes may later be reset to this data. If it is false, they do not track
    which keys change, because that record would only take more and more memory.

    If `keeps_expiry_times` is true, keys keep their absolute expiry times in the first load. Otherwise their
    TTLs count from the time of loading, as they do after a reset.
    """

    _data: InitialData

    def __init__(
        self,
        show_progress: Callable[[str], None] = lambda text: None,
        *,
        may_be_reset: bool = True,
        keeps_expiry_times: bool = True,
    ) -> None:
        self._show_progress = show_progress
        self.may_be_reset = may_be_reset
        self._parts: dict[int, InitialData] = {}
        """The part of each shard, by the port of its first primary."""
        self._keeps_expiry_times = keeps_expiry_times
        self._is_first_load = True
        self._written_count = 0

    async def read(self, files: Sequence[str], config: Config, spec: DeploymentSpec, now_ms: int) -> str:
        """Read `files` for nodes with this `config`, and return a summary. Raises InitialDataError."""
        self._data, summary = await InitialDataReader(config, now_ms, self._show_progress, spec).read(files)
        return summary

    async def load(self, shards: Sequence[Shard], catch_up: CatchUp) -> None:
        """Load each shard's part of the initial data into its nodes, which must be empty.

        Raises InitialDataError.
        """
        if self._is_first_load:
            self._parts = await self._split(shards)
        try:
            for shard in shards:
                await self._load_shard(shard, catch_up)
        except StateError as error:
            raise InitialDataError(f"Cannot load the initial data: {error}") from None
        self._is_first_load = False

    async def _split(self, shards: Sequence[Shard]) -> dict[int, InitialData]:
        """Return each shard's part of the data, by the port of its primary."""
        if not shards:
            raise InitialDataError(
                "Cannot load the initial data into a replica, which gets the data of its primary."
            )
        if len(shards) == 1:
            return {shards[0].primary.port: self._data}
        owners = [0] * SLOT_COUNT
        for shard in shards:
            for slot in await shard.primary.call(_list_own_slots):
                owners[slot] = shard.primary.port
        return self._data.split(owners)

    async def _load_shard(self, shard: Shard, catch_up: CatchUp) -> None:
        """Load one shard. If all its nodes still have their keys from before a restart, reuse these."""
        if all([await node.call(_can_adopt_previous_data) for node in shard.nodes]):
            await self._reuse_previous_data(shard, catch_up)
        else:
            await self._fill_shard(shard, catch_up)
        for node in shard.nodes:
            await node.call(_finish_loading, self.may_be_reset)

    async def _fill_shard(self, shard: Shard, catch_up: CatchUp) -> None:
        """Give each node of a shard its keys. Meanwhile the primary answers LOADING, so they stay equal."""
        primary = shard.primary
        part = self._parts[primary.port]
        keeps_times = self._is_first_load and self._keeps_expiry_times
        now_ms = part.time_ms if keeps_times else await primary.call(_read_time_ms)
        replid = await primary.call(_begin_filling, replace(part, keys=InitialKeys()))
        await catch_up()
        for batch in make_batches(part.keys, now_ms - part.time_ms):
            for node in shard.nodes:
                await node.call(_add_batch, batch)
            await asyncio.tasks.sleep(0)
            self._report_progress(len(batch))
        for node in shard.nodes if self.may_be_reset else ():
            await node.call(_create_keeper, part, now_ms)
        for node in shard.replicas:
            await node.call(_end_filling_of_replica, replid)
        await primary.call(_end_filling, len(shard.replicas))
        for node in shard.nodes:
            await node.call(_replace_files)

    def _report_progress(self, count: int) -> None:
        """Count `count` more written keys, and show the percentage. Only the first load reports progress."""
        if self._is_first_load:
            self._written_count += count
            self._show_progress(f"loading keys ({100 * self._written_count // len(self._data.keys)} %)")

    async def _reuse_previous_data(self, shard: Shard, catch_up: CatchUp) -> None:
        """Reuse the data that restarted nodes had before, and rewrite only the keys that have changed."""
        for node in shard.nodes:
            await node.call(_adopt_previous_data)
        await self.gather_changes(shard)
        await shard.primary.call(_call_keeper, DataKeeper.restore)
        await catch_up()
        for node in shard.replicas:
            await node.call(_call_keeper, DataKeeper.restore)

    async def gather_changes(self, shard: Shard) -> None:
        """Tell a shard's primary which keys have changed on its replicas, so that it restores them too."""
        for node in shard.replicas:
            await shard.primary.call(_add_changes, await node.call(_take_changes))


def use_current_data_as_initial(node: LocalNode) -> None:
    """Make the data that a single server has loaded from its own files the target of later resets."""
    data = InitialData.copy_from(node.server)
    _create_keeper(node, data, data.time_ms)
    _get_keeper(node).remove_traces(node.server)


def _get_keeper(node: LocalNode) -> DataKeeper:
    keeper = node.data_keeper
    assert keeper is not None
    return keeper


def _list_own_slots(node: LocalNode) -> list[int]:
    state = get_cluster_driver(node).core.state
    return [slot for slot, owner in enumerate(state.slots) if owner is state.myself]


def _read_time_ms(node: LocalNode) -> int:
    node.server.state.update_time()
    return node.server.state.keyspace.now_ms


def _begin_filling(primary: LocalNode, definitions: InitialData) -> str:
    """Return the id of a new replication history, since the former one has no record of the keys."""
    server = primary.server
    restore_definitions(server, definitions)
    server.loading.hold()
    server.state.replication.change_id(server.state.background_random)
    return server.state.replication.replid


def _add_batch(node: LocalNode, batch: Batch) -> None:
    batch.add_to(node.server)


def _end_filling(primary: LocalNode, replica_count: int) -> None:
    _resync_other_replicas(primary, replica_count)
    primary.server.loading.release()


def _end_filling_of_replica(replica: LocalNode, replid: str) -> None:
    replica.server.replication_roles.rename_history(replid)
    _resync_other_replicas(replica, own_count=0)
    if replica.server.state.maxmemory:
        replica.server.state.eviction.count_anew()


def _resync_other_replicas(node: LocalNode, own_count: int) -> None:
    """Disconnect the replicas if some are not ours. Only ours know the new history, and can resume."""
    if len(node.server.replicas) > own_count:
        node.server.replicas.disconnect_all()


async def _replace_files(node: LocalNode) -> None:
    """Replace the files of a filled node. If it restarted from the former ones, it would lack the keys."""
    await wait_for_background_job(node.server)
    node.delete_snapshot()
    await rewrite_files(node.server)


def _create_keeper(node: LocalNode, part: InitialData, now_ms: int) -> None:
    """Let a node that has `part`, with TTLs that count from `now_ms`, return to it at each reset."""
    node.data_keeper = DataKeeper(part, now_ms, node.server.state.keyspace.limits)
    node.data_keeper.track_changes(node.server)


def _call_keeper(node: LocalNode, method: Callable[[DataKeeper, Server], _T]) -> _T:
    return method(_get_keeper(node), node.server)


def _can_adopt_previous_data(node: LocalNode) -> bool:
    """Return whether a restarted node can reuse the keys that it had in memory, and skip loading."""
    if node.server.config.flag("appendonly"):  # A new AOF needs all keys.
        return False
    keeper = node.data_keeper
    return keeper is not None and keeper.is_tracking


def _adopt_previous_data(node: LocalNode) -> None:
    """Give a restarted node the keys that it had in memory before the restart, and delete its RDB file."""
    _get_keeper(node).adopt_previous_data(node.server)
    # A replica has an empty RDB file from its first sync. If it restarted from that, it would lack the keys.
    node.delete_snapshot()


def _take_changes(node: LocalNode) -> set[Location]:
    return _get_keeper(node).take_changes()


def _add_changes(node: LocalNode, locations: set[Location]) -> None:
    _get_keeper(node).also_changed |= locations


def _finish_loading(node: LocalNode, may_be_reset: bool) -> None:
    """Reset a node's statistics after loading, and remove the traces that a reset would remove."""
    forget_history(node.server.state)
    if may_be_reset:
        _get_keeper(node).remove_traces(node.server)
        node.server.persistence.changes_are_saved()
