"""The reasons that `status` gives for real servers and ours, each in a process of its own."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import pytest

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.link import NOBODY, NodeLink
from pyredis_cluster.admin.live import text_of
from pyredis_cluster.admin.observing import Observer
from pyredis_cluster.diagnosis.reason import Reason
from tests.support.cluster_programs import QUICK_TO_FAIL, form, id_of, running
from tests.support.servers import OURS, REDIS_7_0, RunningServer
from tests.support.troubles import SCENARIOS, Scenario, expect


class Processes:
    """A `Stage` of processes, which are polled as `status` does it."""

    sleep = staticmethod(asyncio.sleep)

    def __init__(self, servers: Sequence[RunningServer]) -> None:
        self._servers = servers
        self._addresses = [Address("127.0.0.1", server.port, 0) for server in servers]
        self._ids = [id_of(server) for server in servers]
        self.observer = Observer(lambda to: NodeLink(to, NOBODY, 5), self._addresses[5])

    def name(self, number: int) -> str:
        return str(self._addresses[number])

    def node_id(self, number: int) -> str:
        return self._ids[number]

    def kill(self, number: int) -> None:
        self._servers[number].kill()

    async def start(self, number: int) -> None:
        self._servers[number].restart()

    async def call(self, number: int, *words: str | int) -> str:
        with contextlib.closing(NodeLink(self._addresses[number], NOBODY, 10)) as link:
            return text_of(link.call(*words))

    def reason(self) -> Reason:
        reason = self.observer.look().reason
        # Polling cannot tell a node that is down from one that hangs.
        text = reason.text.replace("does not answer", "is down").replace("do not answer", "are down")
        return reason._replace(text=text)


def play(name: str, scenario: Scenario) -> None:
    with running(*[name] * 6, options=QUICK_TO_FAIL) as servers:
        servers.sort(key=lambda server: str(server.port))  # Sentences list nodes in this order.
        form(servers[:3], servers[3:])
        stage = Processes(servers)

        async def act() -> None:
            await expect(stage, "ok", "All 16384 slots are served, and every primary has a replica in sync.")
            await scenario(stage)

        with contextlib.closing(stage.observer):
            asyncio.run(act())


@pytest.mark.real_server
@pytest.mark.parametrize("first", range(0, len(SCENARIOS), 5))
@pytest.mark.real_timing
def test_real_nodes_in_trouble(first: int) -> None:
    # The scenarios wait most of the time, so five of them run at once.
    with ThreadPoolExecutor(5) as threads:
        list(threads.map(lambda scenario: play(REDIS_7_0, scenario), SCENARIOS[first : first + 5]))


def test_our_nodes_are_polled_like_real_ones() -> None:
    play(OURS, SCENARIOS[0])
