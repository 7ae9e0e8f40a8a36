"""A server does its work in the order of a turn of Redis's event loop, above all after a pause."""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
import ssl
import sys

import pytest

from pyredis_cluster import Cluster
from pyredis_cluster.server.tls.certificates import create_certificates
from pyredis_cluster.server.turns import Turns
from tests.support import virtual
from tests.support.inloop import peer, serving, until
from tests.support.ports import free_port
from tests.support.wire import encode

OK, PONG = b"+OK\r\n", b"+PONG\r\n"


def client_hello():
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), outgoing, False, "a").do_handshake()
    return outgoing.read()


@pytest.mark.skipif(sys.platform != "linux", reason="relies on the order in which epoll reports sockets")
@pytest.mark.both_loops
@pytest.mark.parametrize("port", ["port", "tls-port"])
@pytest.mark.parametrize("faults", ["no", "yes"])
async def test_a_new_connection_is_read_at_the_start_of_the_next_turn(port, faults, tmp_path):
    loop = asyncio.get_running_loop()
    files = create_certificates(str(tmp_path)).directives
    is_answered = loop.create_future()

    def end_of_first_turn():
        loop.remove_reader(last)
        loop.call_soon(lambda: is_answered.set_result(select.select([client], [], [], 1)[0]))

    async with serving(tls_port=free_port(), enable_fault_command=faults, **files) as server:
        last, other = socket.socketpair()
        with last, other, socket.create_connection(("127.0.0.1", server.config.integer(port))) as client:
            client.sendall(b"PING\r\n" if port == "port" else client_hello())
            other.close()
            loop.add_reader(last, end_of_first_turn)
            assert await is_answered


@pytest.mark.skipif(sys.platform != "linux", reason="relies on a close that arrives at once")
@pytest.mark.both_loops
@pytest.mark.parametrize("faults", ["no", "yes"])
@pytest.mark.parametrize("is_frozen", [False, True])
@pytest.mark.parametrize(("sent", "others"), [(b"", 0), (b"PING\r\n", 1)])
async def test_a_client_that_left_before_it_was_accepted_is_gone_after_its_last_read(
    sent, others, is_frozen, faults
):
    async with serving(enable_fault_command=faults) as server:
        address = ("127.0.0.1", server.port)
        if is_frozen:
            server.freeze(10)
        with socket.create_connection(address) as first, socket.create_connection(address) as second:
            first.sendall(sent)
            first.shutdown(socket.SHUT_WR)
            second.sendall(b"CLIENT KILL TYPE normal\r\n")
            assert await asyncio.to_thread(second.recv, 100) == b":%d\r\n" % others


@pytest.mark.both_loops
@pytest.mark.parametrize("faults", ["no", "yes"])
async def test_a_client_that_has_finished_sending_gets_all_replies(faults):
    async with serving(enable_fault_command=faults) as server, peer(server) as client:
        client.send(b"DEBUG SLEEP 0.01\r\n" + encode(["PING"]) * 5000)
        client.writer.write_eof()
        assert await client.read_to_end() == OK + PONG * 5000


@pytest.mark.skipif(sys.platform != "linux", reason="relies on a reset that arrives at once")
@pytest.mark.both_loops
async def test_the_pipeline_of_a_client_that_has_left_ends_when_a_reply_fails():
    async with serving() as server, peer(server) as other:
        with socket.create_connection(("127.0.0.1", server.port)) as client:
            await until(lambda: len(server.clients.connections) == 2)
            client.sendall(encode(["INCR", "n"]) * 3000)
        await until(lambda: len(server.clients.connections) == 1)
        assert 780 < int((await other.call("GET", "n")).split()[1]) < 3000


@pytest.mark.both_loops
@pytest.mark.parametrize("is_stalled", [False, True])
async def test_a_client_that_left_in_a_pause_is_gone_before_a_new_one_is_read(is_stalled):
    async with serving() as server:
        address = ("127.0.0.1", server.port)
        with socket.create_connection(address) as old, socket.socket() as new:
            await until(lambda: len(server.clients.connections) == 1)
            new.connect(address)
            new.sendall(b"CLIENT KILL TYPE normal\r\n")
            old.sendall(b"PING\r\n")
            old.shutdown(socket.SHUT_WR)
            if is_stalled:
                server.owns_process = True
                server._loop_stalled(1000)
            else:
                server.freeze(60_000)
                for _ in range(5):
                    await asyncio.sleep(0)
                server.thaw()
            assert await asyncio.to_thread(new.recv, 100) == b":0\r\n"


async def test_a_stall_in_every_turn_does_not_starve_the_input():
    turns, served = Turns(asyncio.get_running_loop()), asyncio.Event()
    turns.add(served.set)
    for _ in range(5):
        turns.gather()
        await asyncio.sleep(0)
    assert served.is_set()


def test_requests_run_in_the_order_in_which_their_clients_began_to_wait():
    async def scenario(world):
        server = await world.serve()
        third, second, first = [await world.peer(server) for _ in range(3)]
        await first.call("PING")
        server.freeze(10_000)
        new = await world.peer(server)
        for client in (new, first, second, first, third):
            client.send("INCR", "n")
            await asyncio.sleep(1)
        replies = [await client.frame() for client in (first, first, second, third, new)]
        assert replies == [b":%d\r\n" % number for number in range(1, 6)]

    virtual.run(scenario)


def test_a_replica_applies_earlier_writes_before_a_later_read():
    async def scenario(world):
        primary, replica = await world.serve(), await world.serve("10.0.0.2")
        writer, reader = await world.peer(primary), await world.peer(replica)
        await reader.call("REPLICAOF", "10.0.0.1", virtual.PORT)
        await writer.call("WAIT", 1, 0)
        await asyncio.sleep(2)
        replica.freeze(5000)
        for _ in range(2):
            await writer.call("INCR", "n")
            await asyncio.sleep(1)
        assert await reader.call("GET", "n") == b"$1\r\n2\r\n"

    virtual.run(scenario)


def test_a_pipeline_lets_other_clients_in_after_16_kib():
    async def scenario(world):
        server = await world.serve()
        bulk, other = await world.peer(server), await world.peer(server)
        await other.call("PING")
        server.freeze(5000)
        for _ in range(1000):
            bulk.send("INCR", "n")  # 21 bytes
        await asyncio.sleep(1)
        assert await other.call("GET", "n") == b"$3\r\n781\r\n"

    virtual.run(scenario)


@pytest.mark.parametrize(("connects_first", "reply"), [(True, b"+OK"), (False, b"-MOVED")])
async def test_a_new_client_of_a_deposed_primary_competes_with_the_new_links(connects_first, reply):
    async with Cluster(primaries=3, replicas_per_primary=1, node_timeout_ms=500) as cluster:
        old = cluster.node_for("k")
        old.pause()
        if not connects_first:
            await cluster.clock.advance(4)
        async with peer(old.port) as client:
            client.send(b"SET k lost\r\n")
            if connects_first:
                await cluster.clock.advance(4)
            assert cluster.node_for("k") is not old
            old.resume()
            assert (await client.read()).startswith(reply)


async def test_a_server_that_is_killed_in_a_pause_drops_its_input():
    async with serving() as server, peer(server) as client:
        await client.call("PING")
        server.freeze(60_000)
        client.send(b"SET k v\r\n")
        assert await client.is_silent(0.01)
        server.stopping.kill()
        assert await client.read_to_end() == b""
        await until(lambda: not server.clients.connections)
        assert not server.state.keyspace.databases[0].values


def test_a_pause_outlasts_a_migration():
    async def scenario(world):
        source, target = await world.serve(), await world.serve("10.0.0.2")
        client = await world.peer(source)
        await client.call("SET", "k", "v")
        target.freeze(2000)
        client.send("MIGRATE", "10.0.0.2", virtual.PORT, "k", 0, 5000)
        await asyncio.sleep(1)
        source.freeze(10_000)
        await asyncio.sleep(9)
        assert not client.data
        assert await client.frame() == OK

    virtual.run(scenario)


def test_a_pause_makes_no_periodic_task_due():
    async def scenario(world):
        server, client, replica = await world.pair(min_replicas_to_write=1, min_replicas_max_lag=2)
        await replica.full_sync()
        await virtual.until(lambda: server.cron.runs == 12)
        server.freeze(5000)
        assert await client.call("SET", "k", "v") == OK

    virtual.run(scenario)


def test_one_tick_closes_only_a_few_idle_clients():
    async def scenario(world):
        server = await world.serve(timeout=2)
        clients = [await world.peer(server) for _ in range(40)]
        await clients[-1].call("PING")
        server.freeze(5000)
        for client in clients:
            client.send("PING")
        await asyncio.sleep(6)
        assert sum(client.data == PONG for client in clients) == 35

    virtual.run(scenario)


@pytest.mark.parametrize("requests", [["BLPOP k 5"], ["CLIENT PAUSE 5000", "GET k"]])
def test_a_waiting_client_is_idle_only_from_its_reply_on(requests):
    async def scenario(world):
        client = await world.peer(await world.serve(timeout=2))
        for request in requests:
            await client.call(*request.split())
        await asyncio.sleep(1.5)
        assert not client.is_closed
        await asyncio.sleep(2)
        assert client.is_closed

    virtual.run(scenario)


def test_the_writes_that_have_waited_cause_one_broadcast():
    async def scenario(world):
        server = await world.serve()
        first, second, cache = [await world.peer(server) for _ in range(3)]
        await cache.call("HELLO", 3)
        await cache.call("CLIENT", "TRACKING", "ON", "BCAST")
        server.freeze(1000)
        first.send("INCR", "n")
        second.send("INCR", "n")
        await asyncio.sleep(2)
        assert cache.data.count(b"invalidate") == 1

    virtual.run(scenario)


async def test_a_waiting_migration_reaches_its_target_before_the_pongs():
    async with Cluster(primaries=3, replicas_per_primary=0, node_timeout_ms=500) as cluster:
        source, target = cluster.node_for("a"), cluster.node_for("b")
        source.run("SET", "a", "v")
        await cluster.clock.advance(1)
        source.pause()
        await cluster.clock.advance(4)
        async with peer(source.port) as client:
            client.send(encode(["MIGRATE", target.host, target.port, "a", 0, 5000]))
            source.resume()
            assert b"replied with error: CLUSTERDOWN" in await client.read()
