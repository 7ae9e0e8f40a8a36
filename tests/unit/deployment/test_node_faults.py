"""Faults of nodes. A fault that could never occur is refused, or else tests would pass without it."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable

import pytest
import redis

from pyredis_cluster import Cluster, Server
from pyredis_cluster.deployment.faults import NodeFaults


@pytest.mark.parametrize(
    ("begin", "reason"),
    [
        (lambda faults: faults.error("BUSY", commands=["gte"]), "no command 'gte'"),
        (lambda faults: faults.error("BUSY", commands="config|gte"), r"no command 'config\|gte'"),
        (lambda faults: faults.error("BUSY", times=0), "`times` must be at least 1, not 0"),
        (lambda faults: faults.cut(probability=1.5), "at most 1, not 1.5"),
        (lambda faults: faults.moved("elsewhere"), "'elsewhere' is not a host:port address"),
        (
            lambda faults: faults.wire(wires=["clients"], latency_ms=1),
            "no wire 'clients'; choose one of these kinds of connection: bus, client",
        ),
        (
            lambda faults: faults.wire(peer="127.0.0.1", latency_ms=1),
            "'127.0.0.1' is not a host:port address",
        ),
        (lambda faults: faults.wire(drop_probability=2), "at most 1, not 2"),
        (lambda faults: faults.wire(latency_ms=-1), "`latency_ms` must be at least 0, not -1"),
        (lambda faults: faults.hold_replication(seconds=-1), "`seconds` and `bytes` must be at least 0"),
        (lambda faults: faults.topology(stale=True, times=0), "`times` must be at least 1, not 0"),
        (lambda faults: faults.topology(stale=True, probability=0), "at most 1, not 0"),
        (lambda faults: faults.drop_connections("clients"), "no wire 'clients'"),
    ],
)
async def test_faults_with_invalid_arguments_are_refused(
    begin: Callable[[NodeFaults], int], reason: str
) -> None:
    async with Server() as server:
        with pytest.raises(ValueError, match=reason):
            begin(server.faults)
        assert not server.faults.active


async def test_the_error_for_a_misspelt_option_lists_the_valid_options() -> None:
    async with Server() as server:
        with pytest.raises(
            TypeError, match="no option command; choose from commands, key, slots, after, times, probability"
        ):
            server.faults.error("BUSY", command="get")  # type: ignore[call-arg]
        with pytest.raises(TypeError, match="latency"):
            server.faults.wire(latency=5)  # type: ignore[call-arg]


async def test_the_commands_and_wires_arguments_of_a_fault_accept_a_single_string() -> None:
    async with Server() as server, server.client(retry=None) as client:
        server.faults.error("BUSY later", commands="GET", key=b"key", times=1)
        server.faults.wire(wires="bus", latency_ms=1, peer="127.0.0.1:7000")
        assert await client.set("key", "value")
        with pytest.raises(redis.ResponseError, match="BUSY"):
            await client.get("key")
        assert await client.get("key") == b"value"


@pytest.mark.level(2)
@pytest.mark.parametrize("seconds", [math.inf, 20], ids=["resumed", "for a time"])
async def test_a_write_to_a_paused_primary_is_acknowledged_but_lost_after_a_failover(seconds: float) -> None:
    async with Cluster(node_timeout_ms=1000) as cluster:
        paused = cluster.node_for("key")
        reader, writer = await asyncio.open_connection(paused.host, paused.port)
        writer.write(b"SET key before\r\n")
        assert await reader.readline() == b"+OK\r\n"
        paused.pause(seconds)
        writer.write(b"SET key lost\r\n")
        await cluster.clock.advance(21)
        paused.resume()
        assert await reader.readline() == b"+OK\r\n"
        writer.close()
        await cluster.clock.advance(5)
        assert paused.is_replica
        assert cluster.node_for("key").run("GET", "key") == b"before"
