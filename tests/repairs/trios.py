"""Clusters of three primaries: our nodes in virtual time, or real servers."""

import asyncio
import time
from contextlib import closing, contextmanager
from dataclasses import replace
from itertools import permutations

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import ReplyError, UnreachableError
from pyredis_cluster.admin.link import NOBODY, Link, NodeLink
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.testing.simulation.world import SimulatedWorld
from tests.repairs.states import NODES
from tests.support.cluster_programs import running, tags_by_slot
from tests.support.wire import encode

PING_INTERVAL_MS = 100


class Trio:
    """Forms a cluster of three empty nodes. `dial` connects to an address, and `sleep` lets time pass."""

    def __init__(self, addresses, dial, sleep, slot_count=SLOT_COUNT):
        self.addresses = addresses
        self.dial = dial
        self.sleep = sleep
        self.links = [dial(address) for address in addresses]
        self.ids = [link.call("CLUSTER", "MYID").decode() for link in self.links]
        self._unused_slots = iter(range(2, slot_count - 1))
        for node, slots in enumerate([(2, slot_count - 1), (0, 0), (1, 1)]):
            self.call(node, "CLUSTER", "SET-CONFIG-EPOCH", node + 1)
            self.call(node, "CLUSTER", "ADDSLOTSRANGE", *slots)
            for other in addresses[:node]:
                self.call(node, "CLUSTER", "MEET", other.host, other.port)
        self.wait_until_up()

    def call(self, node, *words):
        return self.links[node].call(*words)

    def new_slot(self):
        """Return an unused slot of node 0, and its hash tag."""
        slot = next(self._unused_slots)
        return slot, tags_by_slot()[slot]

    def gossip(self):
        """Wait until each node has got new replies from the others."""
        before = self._pong_times()
        self._until(lambda: all(time_ms > before[pair] for pair, time_ms in self._pong_times().items()))

    def wait_until_up(self):
        self._until(lambda: all(b"cluster_state:ok" in link.call("CLUSTER", "INFO") for link in self.links))

    def close(self):
        for link in self.links:
            link.close()

    def _pong_times(self):
        return {
            (link, line.split()[0]): int(line.split()[5])
            for link in self.links
            for line in link.call("CLUSTER", "NODES").splitlines()
            if b"myself" not in line
        }

    def _until(self, holds):
        for _ in range(150):
            if holds():
                return
            self.sleep(2 * PING_INTERVAL_MS / 1000)
        raise AssertionError([link.call("CLUSTER", "NODES") for link in self.links])


class SimulatedLink(asyncio.Protocol, Link):
    """A blocking connection to a simulated node. The world runs while it waits for replies."""

    def __init__(self, world, address):
        self._world = world
        self._reader = hiredis.Reader(replyError=lambda text: ReplyError(str(address), text))
        self._has_data = asyncio.Event()
        world.run(world.client_network().connect(lambda: self, address.host, address.port))

    def connection_made(self, transport):
        self._transport = transport

    def data_received(self, data):
        self._reader.feed(data)
        self._has_data.set()

    def connection_lost(self, error):
        self._has_data.set()

    def send(self, requests):
        self._transport.write(b"".join(map(encode, requests)))

    def receive(self, count):
        return [self._read() for _ in range(count)]

    def close(self):
        self._transport.close()

    def _read(self):
        while (reply := self._reader.gets()) is False:
            if self._transport.is_closing():
                raise UnreachableError("The connection was lost")
            self._has_data.clear()
            self._world.run(self._has_data.wait())
        return reply


@contextmanager
def simulated_trio(version, slot_count=SLOT_COUNT, latency_s=0):
    """A `Trio` of `simulated_nodes`."""
    with simulated_nodes(version, len(NODES), slot_count, latency_s) as nodes:
        yield Trio(*nodes, slot_count)


@contextmanager
def simulated_nodes(version, count, slot_count=SLOT_COUNT, latency_s=0):
    """The addresses of empty nodes that emulate a version such as "redis-8.8", `dial` and `sleep`.

    Time passes only in `sleep`.
    `latency_s` delays the traffic between nodes, so time also passes in MIGRATE.
    """
    product, number = version.split("-")
    directives = {
        "cluster-enabled": True,
        "cluster-require-full-coverage": slot_count == SLOT_COUNT,
        "cluster-ping-interval": PING_INTERVAL_MS,
        f"{product}-version": number,
    }
    with SimulatedWorld(seed=1) as world:
        world.network.quality.latency_s = 0
        hosts = [world.host(**directives) for _ in range(count)]
        for source, target in permutations(hosts, 2):
            quality = replace(world.network.quality, latency_s=latency_s)
            world.network.set_quality(source.address, target.address, quality)
        for host in hosts:
            world.run(host.start())
        yield (
            [Address(host.address, host.port, 0) for host in hosts],
            lambda address: SimulatedLink(world, address),
            lambda seconds: world.run(asyncio.sleep(seconds)),
        )


@contextmanager
def real_trio(version):
    """Real servers of a version such as "redis-8.8"."""
    options = ("--cluster-ping-interval", str(PING_INTERVAL_MS))
    with running(version, version, version, options=options) as servers:
        addresses = [Address("127.0.0.1", server.port, 0) for server in servers]
        with closing(Trio(addresses, lambda address: NodeLink(address, NOBODY), time.sleep)) as trio:
            yield trio
