"""What clients see on a replica in a cluster."""

from __future__ import annotations

import asyncio
import re

import pytest

from pyredis_cluster import virtual_time
from tests.unit.server.cluster.test_blocked_clients import SLOT, begin_migration, outcome, sending, two_shards


@pytest.mark.parametrize(
    ("version", "error"),
    [("valkey-9.0", "-READONLY"), ("valkey-9.1", "-ERR Attempted to access a non local")],
)
@virtual_time
async def test_a_script_that_writes(version: str, error: str) -> None:
    async with two_shards(version) as (cluster, _, _):
        client = await sending(cluster.replicas_for("a")[0], "READONLY", "EVAL redis.call('INCR','a') 1 a")
        assert (await outcome(client)).startswith(error)


@pytest.mark.parametrize(
    ("version", "listed", "deleted"),
    [("6.2", "123", ""), ("7.2", "132", "132"), ("valkey-9.1", "231", "231")],
)
@virtual_time
async def test_the_order_of_the_keys_of_a_slot(version: str, listed: str, deleted: str) -> None:
    async with two_shards(version) as (cluster, owner, other):
        [replica] = cluster.replicas_for("a")
        await sending(owner, "MSET {a}2 v {a}3 v {a}1 v")
        reader = await sending(replica, f"CLUSTER GETKEYSINSLOT {SLOT} 9")
        listener = await sending(replica, "CONFIG SET notify-keyspace-events Eg", "PSUBSCRIBE *")
        await begin_migration(owner, other)
        await sending(other, f"CLUSTER SETSLOT {SLOT} NODE {other.node_id}")
        for client, keys in ((reader, listed), (listener, deleted)):
            assert re.findall(r"{a}(\d)", await outcome(client)) == list(keys)


@virtual_time
async def test_a_full_sync_closes_no_slot() -> None:
    async with two_shards("valkey-9.1") as (cluster, owner, other):
        [replica] = cluster.replicas_for("a")
        await begin_migration(owner, other)
        await sending(owner, "CONFIG SET requirepass secret", "CLIENT KILL TYPE replica")
        requests = (f"CLUSTER SETSLOT {SLOT} STABLE", "SET a v", "DEBUG CHANGE-REPL-ID")
        await sending(owner, "AUTH secret", *requests)
        replica.run("CONFIG", "SET", "masterauth", "secret")
        await asyncio.sleep(3)
        assert replica.run("DBSIZE") == 2
        assert f"[{SLOT}->-" in await outcome(await sending(replica, "CLUSTER NODES"))
