"""What blocked clients get when the owner of their slot or the role of their node changes."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from redis import ResponseError

from pyredis_cluster import Cluster, virtual_time
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.testing.servers.cluster_node import ClusterNode
from pyredis_cluster.version import directive_for
from tests.support.inloop import until
from tests.support.virtual import VirtualPeer

SLOT = key_slot(b"a")
READ_GROUP = "XREADGROUP GROUP g c BLOCK 0 STREAMS {a}s >"
READ = "XREAD BLOCK 0 STREAMS {a}s $"
LOST_STREAM = "-UNBLOCKED the stream key no longer exists"
WAITS = ""


@asynccontextmanager
async def two_shards(version: str = "7.2") -> AsyncIterator[tuple[Cluster, ClusterNode, ClusterNode]]:
    """A cluster, the owner of `SLOT`, which has the stream `{a}s` with a group, and the other primary."""
    directive, number = directive_for(version)
    async with Cluster(primaries=2, config={directive: number}) as cluster:
        owner = cluster.node_for(SLOT)
        owner.run("XGROUP", "CREATE", "{a}s", "g", "$", "MKSTREAM")
        yield cluster, owner, next(node for node in cluster.primaries if node is not owner)


async def sending(node: ClusterNode, *requests: str) -> VirtualPeer:
    """A new client that has sent the requests, and has read the replies to all but the last."""
    _, client = await asyncio.get_running_loop().create_connection(VirtualPeer, node.host, node.port)
    for request in requests[:-1]:
        assert not (await client.call(*request.split())).startswith(b"-")
    client.send(*requests[-1].split())
    await asyncio.sleep(0.01)
    return client


async def outcome(client: VirtualPeer) -> str:
    await asyncio.sleep(0.3)
    return client.data.decode().strip()


async def begin_migration(source: ClusterNode, target: ClusterNode) -> None:
    for node, mark in ((target, f"IMPORTING {source.node_id}"), (source, f"MIGRATING {target.node_id}")):
        assert await outcome(await sending(node, f"CLUSTER SETSLOT {SLOT} {mark}")) == "+OK"


@pytest.mark.parametrize(
    ("version", "expected"),
    [("6.2", WAITS), ("7.0", LOST_STREAM), *((each, "-ASK {}") for each in ("7.2", "8.6", "valkey-9.1"))],
)
@virtual_time
async def test_migrate_takes_the_stream(version: str, expected: str) -> None:
    async with two_shards(version) as (_, source, target):
        client = await sending(source, READ_GROUP)
        await begin_migration(source, target)
        assert (
            await outcome(await sending(source, f"MIGRATE {target.host} {target.port} {{a}}s 0 1000"))
            == "+OK"
        )
        assert await outcome(client) == expected.format(f"{SLOT} {target.address}")


@pytest.mark.parametrize(("version", "expected"), [("7.0", "$1"), ("7.2", "-TRYAGAIN")])
@virtual_time
async def test_one_of_two_keys_appears_in_a_migrating_slot(version: str, expected: str) -> None:
    async with two_shards(version) as (_, source, target):
        client = await sending(source, "BLMOVE {a}from {a}to LEFT LEFT 0")
        migrating = f"CLUSTER SETSLOT {SLOT} MIGRATING {target.node_id}"
        await sending(source, "MULTI", "RPUSH {a}from v", migrating, "EXEC")
        assert (await outcome(client)).startswith(expected)


@pytest.mark.parametrize("version", ["6.2", "7.2"])
@virtual_time
async def test_another_node_takes_the_slot_with_its_stream(version: str) -> None:
    async with two_shards(version) as (_, owner, other):
        client = await sending(owner, READ_GROUP)
        other.run("CLUSTER", "SETSLOT", SLOT, "IMPORTING", owner.node_id)
        other.run("CLUSTER", "SETSLOT", SLOT, "NODE", other.node_id)
        assert await outcome(client) == f"-MOVED {SLOT} {other.address}"


@virtual_time
async def test_asking_lasts_until_the_wait_ends() -> None:
    async with two_shards() as (_, source, target):
        await begin_migration(source, target)
        client = await sending(target, "ASKING", "BLPOP {a}l 0")
        assert await outcome(client) == WAITS
        await sending(target, "ASKING", "RPUSH {a}l v")
        assert await client.frame() == b"*2\r\n$4\r\n{a}l\r\n$1\r\nv\r\n"
        assert (await client.call("GET", "a")).startswith(b"-MOVED")


@virtual_time
async def test_asking_outlasts_a_client_pause() -> None:
    async with two_shards() as (_, source, target):
        await begin_migration(source, target)
        target.run("CLIENT", "PAUSE", 100, "WRITE")
        assert await outcome(await sending(target, "ASKING", "SET a v")) == "+OK"


@virtual_time
async def test_the_import_is_given_up() -> None:
    async with two_shards() as (_, source, target):
        await begin_migration(source, target)
        client = await sending(target, "ASKING", "BLPOP {a}l 0")
        assert await outcome(client) == WAITS
        target.run("CLUSTER", "SETSLOT", SLOT, "STABLE")
        assert await outcome(client) == f"-MOVED {SLOT} {source.address}"


@virtual_time
async def test_a_read_blocks_while_the_cluster_is_down() -> None:
    async with two_shards() as (_, owner, _):
        owner.run("CONFIG", "SET", "cluster-allow-reads-when-down", "yes")
        owner.run("CLUSTER", "DELSLOTS", SLOT + 1)
        await asyncio.sleep(0.3)
        assert await outcome(await sending(owner, READ)) == "-CLUSTERDOWN The cluster is down"


@pytest.mark.parametrize("version", ["7.2", "valkey-9.0"])
@virtual_time
async def test_the_primary_becomes_a_replica(version: str) -> None:
    async with two_shards(version) as (cluster, owner, _):
        heir = next(node for node in cluster.replicas if node.primary_id == owner.node_id)
        writer, reader = await sending(owner, READ_GROUP), await sending(owner, "READONLY", READ)
        heir.run("CLUSTER", "FAILOVER")
        await asyncio.sleep(1)
        if version == "7.2":
            assert all(each.is_closed and each.data.startswith(b"-UNBLOCKED") for each in (writer, reader))
        else:
            assert await outcome(writer) == f"-MOVED {SLOT} {heir.address}"
            assert await outcome(reader) == WAITS
            assert not writer.is_closed


async def test_a_tls_client_is_told_the_tls_port() -> None:
    async with Cluster(primaries=2, replicas_per_primary=0, tls=True) as cluster:
        other, owner = cluster.primaries
        async with owner.client() as client:
            popped = asyncio.create_task(client.blpop("a"))
            await until(lambda: bool(owner.server.state.blocking.sessions))
            owner.run("CLUSTER", "SETSLOT", SLOT, "NODE", other.node_id)
            with pytest.raises(ResponseError, match=f"{SLOT} {other.address}$"):
                await popped
