"""Collects the state of all nodes: directly from those in this process, and by polling from the others."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from pyredis_cluster.admin.address import Address, parse_address
from pyredis_cluster.admin.errors import AdminError, ReplyError
from pyredis_cluster.admin.link import Credentials, Link, NodeLink
from pyredis_cluster.admin.observing import Observer
from pyredis_cluster.admin.surveying import facts_from
from pyredis_cluster.cli.web.watched_nodes import WatchedNodes
from pyredis_cluster.diagnosis.survey import Facts, Survey

_LIMIT_S: Final = 1.5
_AT_ONCE: Final = 32


class StateCollector:
    """Collects the state of all nodes as a `Survey`. It never blocks: remote nodes are polled in threads."""

    def __init__(self, watched: WatchedNodes) -> None:
        self._watched = watched
        self._observer = Observer(self._dial, Address("", 0, 0))
        self._threads = ThreadPoolExecutor(_AT_ONCE, "poll")
        self._polls: dict[str, asyncio.Task[None]] = {}
        self._polled: dict[str, Facts] = {}

    def survey(self) -> Survey:
        """Return the current state of the nodes in this process, and the last polled state of the others.

        This also starts polling newly discovered nodes, and stops polling those that have left.
        """
        own = self._local_facts()
        nodes = [*own.values(), *self._polled.values()]
        asked = [node for node in nodes if node.beliefs]
        known = {node.address for node in nodes}
        if asked:
            # A node may have been reached at another address than the one that it announces.
            addresses = {node.node_id: node.address for node in asked}
            others = [each for node in asked for each in node.beliefs.values() if each is not node.itself]
            named = {addresses.get(each.node_id, each.address) for each in others if each.doubt != "lost"}
            # A cluster node that all others have forgotten has left.
            known = named if asked[0].is_cluster else named | known
        self._poll_only((known | set(map(str, self._watched.startup_addresses))) - own.keys())
        nodes = [node for node in nodes if node.beliefs or node.address in known]
        return Survey(nodes)

    def _local_facts(self) -> dict[str, Facts]:
        members = self._watched.members()
        if not members:
            return {}
        # Imported here, because `status --web` needs no part of the server.
        from pyredis_cluster.deployment.surveying import collect_node_facts

        return {facts.address: facts for facts in map(collect_node_facts, members)}

    def _poll_only(self, addresses: set[str]) -> None:
        """Poll exactly these addresses: start the missing polls, and cancel the others."""
        for name in self._polls.keys() - addresses:
            self._polls.pop(name).cancel()
            self._polled.pop(name, None)
        for name in sorted(addresses - self._polls.keys()):
            if (address := parse_address(name)) and address.host and address.port:
                self._polls[name] = asyncio.create_task(self._poll(address))

    async def _poll(self, address: Address) -> None:
        loop = asyncio.get_running_loop()
        while True:
            self._polled[str(address)] = await loop.run_in_executor(self._threads, self._ask, address)
            await asyncio.sleep(self._watched.poll_s)

    def _ask(self, address: Address) -> Facts:
        try:
            return facts_from(str(address), self._observer.ask(address))
        except AdminError as error:
            return Facts(str(address), state="unreachable", failure=error.cause)

    def _dial(self, address: Address) -> Link:
        """Connect to a node. Retry without the password if the node has none."""
        credentials = self._watched.credentials(str(address))
        try:
            return NodeLink(address, credentials, _LIMIT_S)
        except ReplyError as error:
            # In many groups only the servers have a password, and the sentinels have none.
            if "without any password configured" not in error.text:
                raise
            return NodeLink(address, Credentials(tls=credentials.tls), _LIMIT_S)

    async def close(self) -> None:
        """End all polls, and close their connections."""
        self._poll_only(set())
        await asyncio.to_thread(self._threads.shutdown, cancel_futures=True)
        self._observer.close()
