"""Connections to our own stopped nodes fail without a socket. Other ports always get one."""

import asyncio
import socket

import pytest

from pyredis_cluster import Cluster
from pyredis_cluster.deployment.ports import PortReservation
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from pyredis_cluster.server.net.refusals import Refusals

PORT = 7000


class Dialer:
    """Counts the attempts that `Refusals` lets through. Each is refused."""

    def __init__(self):
        self.now_s = 0.0
        self.refusals = Refusals(lambda: self.now_s)
        self.socket_count = 0

    def dial(self, meanwhile=lambda: None):
        def connect():
            self.socket_count += 1
            meanwhile()
            raise ConnectionRefusedError(111, "refused")

        with pytest.raises(ConnectionRefusedError) as caught, self.refusals.attempt("127.0.0.1", PORT):
            connect()
        assert caught.value.errno == 111
        return self.socket_count


def test_a_refusal_counts_for_a_moment_and_only_while_the_port_is_ours():
    dialer = Dialer()
    with dialer.refusals.reserving([PORT]):
        assert [dialer.dial(), dialer.dial()] == [1, 1]
        dialer.now_s = 1
        assert [dialer.dial(), dialer.dial()] == [2, 2]
    assert [dialer.dial(), dialer.dial()] == [3, 4]


def test_a_refusal_does_not_count_if_the_node_has_started_during_the_attempt():
    dialer = Dialer()
    with dialer.refusals.reserving([PORT]):
        assert [dialer.dial(dialer.refusals.forget), dialer.dial()] == [1, 2]


@pytest.fixture
async def dialed_ports(monkeypatch):
    loop = asyncio.get_running_loop()
    ports = []
    connect = loop.sock_connect
    monkeypatch.setattr(loop, "sock_connect", lambda sock, to: ports.append(to[1]) or connect(sock, to))
    return ports


async def test_only_ports_that_the_user_has_chosen_get_a_socket_for_each_attempt(dialed_ports):
    async def count_sockets(**options):
        async with Cluster(primaries=1, **options) as cluster:
            cluster.nodes[1].kill()
            dialed_ports.clear()
            await cluster.clock.advance(seconds=5)
            return dialed_ports.count(cluster.nodes[1].port + BUS_PORT_OFFSET)

    assert await count_sockets() < 10
    reservation = PortReservation(2, with_bus=True)
    try:
        assert await count_sockets(ports=reservation.ports) > 40
    finally:
        reservation.close()


async def test_a_program_on_the_port_of_a_stopped_node_is_reached_in_the_next_move():
    async with Cluster(primaries=1) as cluster:
        cluster.clock.freeze()
        stopped = cluster.nodes[1]
        stopped.kill()
        await cluster.clock.advance(seconds=1)
        with socket.create_server((stopped.host, stopped.port + BUS_PORT_OFFSET)) as listener:
            listener.setblocking(False)
            await cluster.clock.advance(seconds=1)
            connection, _ = listener.accept()
            with connection:
                connection.settimeout(5)
                assert connection.recv(4) == b"RCmb"
