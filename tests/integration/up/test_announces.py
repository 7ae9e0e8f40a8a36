"""Clients get node addresses that they can reach: other addresses of the host, or forwarded ports."""

from __future__ import annotations

import asyncio
import contextlib
import json
import sys
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

import pytest
from redis.asyncio.cluster import ClusterNode, RedisCluster

from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from tests.support.program import started
from tests.support.servers import our_program

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs a second loopback address")

OTHER = "127.0.0.3"
NODES = (
    *("up", "--primaries", "2", "--replicas", "0", "--port", "auto", "--json"),
    *("--bind", "127.0.0.1", "--bind", OTHER),
)


async def use(host: str, port: int) -> set[str]:
    """Write to all nodes with a client that gets the address of one. Returns the addresses it has learned."""
    client = RedisCluster(startup_nodes=[ClusterNode(host, port)])
    try:
        for number in range(20):
            await client.set(f"key:{number}", number)
        assert [await client.get(f"key:{number}") for number in range(20)] == [b"%d" % n for n in range(20)]
        return {node.name for node in client.get_nodes()}
    finally:
        await client.aclose()


@contextlib.asynccontextmanager
async def forwarded(
    ports: Sequence[int], to_ports: Sequence[int], to_host: str = OTHER
) -> AsyncIterator[None]:
    """Forward connections from `ports` of 127.0.0.1 to `to_ports` of `to_host`."""

    async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)
                await writer.drain()
        writer.close()

    async with contextlib.AsyncExitStack() as stack:
        for port, to_port in zip(ports, to_ports, strict=True):

            async def accept(
                reader: asyncio.StreamReader, writer: asyncio.StreamWriter, to_port: int = to_port
            ) -> None:
                stack.callback(writer.close)
                try:
                    far_reader, far_writer = await asyncio.open_connection(to_host, to_port)
                except OSError:
                    writer.close()
                    return
                await asyncio.gather(pump(reader, far_writer), pump(far_reader, writer))

            await stack.enter_async_context(await asyncio.start_server(accept, "127.0.0.1", port))
        yield


async def test_each_client_is_told_the_address_that_it_connected_to(tmp_path: Path) -> None:
    with started(our_program(), *NODES, directory=tmp_path) as process:
        await asyncio.to_thread(process.wait_for, "\n")
        ports = [node["port"] for node in json.loads(process.text())["nodes"]]
        for host in ("127.0.0.1", OTHER):
            assert await use(host, ports[0]) == {f"{host}:{port}" for port in ports}


async def test_clients_behind_port_forwarding_are_told_the_forwarded_ports(tmp_path: Path) -> None:
    reservation = reserve_free_ports(Shape(primaries=2, replicas=0, sentinels=0, port=0))
    first = min(reservation.ports)
    options = (*NODES, "--announce", f"127.0.0.1:{first}")
    with contextlib.closing(reservation), started(our_program(), *options, directory=tmp_path) as process:
        await asyncio.to_thread(process.wait_for, "\n")
        ports = [node["port"] for node in json.loads(process.text())["nodes"]]
        assert await use("127.0.0.1", ports[0]) == {f"127.0.0.1:{port}" for port in ports}
        async with forwarded([first, first + 1], ports):
            assert await use("127.0.0.1", first) == {f"127.0.0.1:{first}", f"127.0.0.1:{first + 1}"}
