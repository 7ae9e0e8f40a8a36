"""What transactions, subscribers and key listings see when slots change their owner."""

from __future__ import annotations

import asyncio

import pytest

from pyredis_cluster import Cluster, virtual_time
from tests.unit.server.cluster.test_blocked_clients import (
    SLOT,
    WAITS,
    begin_migration,
    outcome,
    sending,
    two_shards,
)


def replica_of(cluster, primary):
    return next(node for node in cluster.replicas if node.primary_id == primary.node_id)


async def reply(node, *requests):
    return await outcome(await sending(node, *requests))


async def queued(node, *requests):
    client = await sending(node, "MULTI", *requests)
    assert await client.frame() == b"+QUEUED\r\n"
    return client


@pytest.mark.parametrize(("version", "left"), [("7.0", ":1"), ("7.2", ":0")])
@virtual_time
async def test_the_keys_of_a_lost_slot_are_deleted_without_events(version, left):
    async with two_shards(version) as (cluster, owner, other):
        listener = await sending(owner, "CONFIG SET notify-keyspace-events EA", "PSUBSCRIBE *")
        await listener.frame()
        await reply(
            other,
            f"CLUSTER SETSLOT {SLOT} IMPORTING {owner.node_id}",
            f"CLUSTER SETSLOT {SLOT} NODE {other.node_id}",
        )
        assert [await reply(node, "DBSIZE") for node in (owner, replica_of(cluster, owner))] == [":0", left]
        assert await outcome(listener) == ""


@virtual_time
async def test_queued_writes_run_while_the_cluster_only_accepts_reads():
    async with two_shards() as (_, owner, _):
        client = await queued(owner, "SET a v")
        refusal = await reply(
            owner, "CONFIG SET cluster-allow-reads-when-down yes", "CLUSTER DELSLOTS 0", "SET a v"
        )
        assert refusal.startswith("-CLUSTERDOWN")
        assert await client.call("EXEC") == b"*1\r\n+OK\r\n"


@pytest.mark.parametrize(
    ("version", "down"), [("7.2", "a command while"), ("valkey-9.1", "a command 'get' while")]
)
@virtual_time
async def test_the_errors_of_a_script_while_the_cluster_is_down(version, down):
    async with two_shards(version) as (_, owner, _):
        await reply(owner, f"CLUSTER DELSLOTS {SLOT}")
        assert "a non local key" in await reply(owner, "EVAL redis.call('get','a') 0")
        assert down in await reply(owner, "EVAL redis.call('get','b') 0")


@virtual_time
async def test_a_slot_that_is_assigned_again_at_once_causes_no_outage():
    async with two_shards() as (_, owner, _):
        blocked = await sending(owner, "BLPOP {a}l 0")
        requests = f"CLUSTER DELSLOTS {SLOT}", "CLUSTER INFO", f"CLUSTER ADDSLOTS {SLOT}"
        assert "cluster_state:ok" in await reply(owner, "MULTI", *requests, "EXEC")
        assert await outcome(blocked) == WAITS


@pytest.mark.parametrize(("version", "running"), [("7.0", 0), ("7.2", 1), ("valkey-9.1", 3)])
@virtual_time
async def test_transactions_that_publish_in_a_migrating_slot(version, running):
    async with two_shards(version) as (_, source, target):
        transactions = ("SPUBLISH a m", "GET a"), ("GET a", "SPUBLISH a m"), ("PUBLISH a m", "GET a")
        clients = [await queued(source, *each) for each in transactions]
        await begin_migration(source, target)
        replies = [(await client.call("EXEC"))[:4] for client in clients]
        assert replies == [b"*2\r\n"] * running + [b"-ASK"] * (3 - running)
        assert await reply(target, "ASKING", "SPUBLISH a m") == ":0"


@pytest.mark.parametrize(("version", "accepting"), [("7.0", 2), ("7.2", 1), ("8.6", 3), ("valkey-9.1", 2)])
@virtual_time
async def test_which_nodes_accept_sunsubscribe(version, accepting):
    async with two_shards(version) as (cluster, owner, other):
        replies = [await reply(node, "SUNSUBSCRIBE a") for node in (owner, replica_of(cluster, owner), other)]
        assert [each.split()[0] for each in replies] == ["*3"] * accepting + ["-MOVED"] * (3 - accepting)


@virtual_time
async def test_a_replica_of_valkey_redirects_writes_to_the_target_of_a_migration():
    async with two_shards("valkey-9.1") as (cluster, source, target):
        await begin_migration(source, target)
        replica = replica_of(cluster, source)
        assert await reply(replica, "READONLY", "SET a v") == f"-ASK {SLOT} {target.address}"
        assert await reply(replica, "READONLY", "DEL {a}s") == f"-MOVED {SLOT} {source.address}"
        assert (await reply(replica_of(cluster, target), "READONLY", "ASKING", "SET a v")).startswith(
            "-READONLY"
        )


@pytest.mark.parametrize(("version", "hides"), [("8.0", False), ("8.6", True), ("valkey-9.1", False)])
@virtual_time
async def test_keys_of_other_shards_are_hidden(version, hides):
    async def shown(node):
        listings = "KEYS *", "SCAN 0", "RANDOMKEY", f"CLUSTER GETKEYSINSLOT {SLOT} 1"
        is_counted = await reply(node, f"CLUSTER COUNTKEYSINSLOT {SLOT}") == ":1"
        return {"{a}k" in await reply(node, each) for each in listings} | {is_counted}, await reply(
            node, "DBSIZE"
        )

    async with two_shards(version) as (cluster, source, target):
        await begin_migration(source, target)
        await reply(target, "ASKING", "SET {a}k v")
        assert await shown(target) == ({True}, ":1")
        assert await shown(replica_of(cluster, target)) == ({not hides}, ":0" if hides else ":1")
        await reply(target, f"CLUSTER SETSLOT {SLOT} STABLE")
        assert await shown(target) == ({not hides}, ":1")


@pytest.mark.parametrize("resets", [False, True])
@virtual_time
async def test_the_test_api_skips_the_wait_between_elections(resets):
    async with Cluster(config={"cluster-node-timeout": 60_000}) as cluster:
        first = cluster.primaries[0]
        for node in [replica_of(cluster, first), first] * 3:
            if resets:
                node.run("CLUSTER", "FAILOVER")
            else:
                await cluster.fail_over(node, limit_s=1)
            await asyncio.sleep(8)
            assert cluster.node_for(0) is node
            if resets and node is first:
                await cluster.reset()


@virtual_time
async def test_failovers_of_the_test_api_can_follow_each_other_at_once():
    async with Cluster(config={"cluster-node-timeout": 60_000}) as cluster:
        first = cluster.primaries[0]
        for node in [replica_of(cluster, first), first] * 3:
            await asyncio.sleep(0.01)
            await cluster.fail_over(node, limit_s=2)
            assert cluster.node_for(0) is node
