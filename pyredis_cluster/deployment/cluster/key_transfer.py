"""Moves keys between two primaries as MIGRATE does, but without a connection, and so without a login."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Mapping, Sequence

from pyredis_cluster.deployment.local_client import InternalClient
from pyredis_cluster.deployment.node import LocalNode, Member
from pyredis_cluster.protocol.request import Request, hiredis
from pyredis_cluster.protocol.slots import key_slot


@contextlib.asynccontextmanager
async def stall_clients(node: Member) -> AsyncIterator[None]:
    """Keep a node from serving clients while the block runs.

    This is only needed for a node in another process. One in this process cannot serve clients between two of
    our calls anyway.
    """
    if isinstance(node, LocalNode):
        yield
        return
    await node.call(_stall, True)
    try:
        yield
    finally:
        if node.is_up:
            await node.call(_stall, False)


def _stall(node: LocalNode, on: bool) -> None:
    node.server.stall(on)


async def transfer_keys(source: Member, target: Member, keys: Mapping[int, Sequence[bytes]]) -> None:
    """Move `keys`, which are given by database. Call this within `stall_clients(source)`.

    Raises `hiredis.ReplyError` if a node refuses, and RuntimeError if it is paused. Each key is then on one
    of the two nodes.
    """
    for db_index, names in keys.items():
        restores = await source.call(_dump, db_index, names)
        count, refusal = await target.call(_restore, db_index, restores)
        await source.call(_delete, db_index, [request[1] for request in restores[:count]])
        if refusal:
            raise hiredis.ReplyError(refusal)


def _connect(node: LocalNode, db_index: int) -> InternalClient:
    client = InternalClient(node.server)
    if node.server.owns_process:  # See `stall_clients`.
        client.ignore_stall()
    if db_index:
        client.run("SELECT", db_index)
    return client


def _dump(node: LocalNode, db_index: int, keys: Sequence[bytes]) -> list[Request]:
    """Return a RESTORE request for each key that still exists."""
    from pyredis_cluster.commands.keys.migrate import build_restores, log_departures

    with _connect(node, 0) as client:
        # Without a key, this only passes the checks of a write, which a replica or a paused node fails.
        client.run("MIGRATE", "", 0, "", 0, 0, "KEYS")
    state = node.server.state
    database = state.keyspace.databases[db_index]
    restores = build_restores(state, database, keys)
    log_departures(state, database, restores)
    node.server.work(state.settle_alone)  # Some keys may have expired.
    return restores


def _restore(node: LocalNode, db_index: int, restores: Sequence[Request]) -> tuple[int, str]:
    """Run the requests until one fails. Return the number of keys that the node now has, and the error."""
    try:
        with _connect(node, db_index) as client:
            for count, request in enumerate(restores):
                try:
                    client.run(*request)
                except hiredis.ReplyError as error:
                    if not (str(error).startswith("BUSYKEY") and _has_same_value(node, db_index, request)):
                        return count, f"ERR Target instance replied with error: {error}"
        return len(restores), ""
    finally:
        node.server.replicas.stream.send_now()  # before the source deletes the keys


def _has_same_value(node: LocalNode, db_index: int, restore: Request) -> bool:
    """Whether the node has this key already, as after a migration that a kill has interrupted."""
    from pyredis_cluster.commands.keys.migrate import build_restores

    state = node.server.state
    _, key, _, payload = restore
    return any(own[3] == payload for own in build_restores(state, state.keyspace.databases[db_index], [key]))


def _delete(node: LocalNode, db_index: int, keys: Sequence[bytes]) -> None:
    """Delete keys that have moved. Each slot gets its own DEL, because replicas refuse a mix."""
    from pyredis_cluster.commands.keys.migrate import delete_moved

    state = node.server.state
    by_slot: dict[int, list[bytes]] = {}
    for key in keys:
        by_slot.setdefault(key_slot(key), []).append(key)
    for names in by_slot.values():
        delete_moved(state, state.keyspace.databases[db_index], names)
        state.settle(db_index, [b"DEL", *names])
    state.flush_outboxes()
    node.server.replicas.stream.send_now()
