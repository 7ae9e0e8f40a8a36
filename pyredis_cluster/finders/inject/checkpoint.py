"""Gives servers the data back that they had before a test, so that the test can be called again."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from pyredis_cluster.deployment.data.snapshot import put_back, take
from pyredis_cluster.deployment.node import driver_of
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.deployment.shapes.single import Deployment


class Checkpoint:
    """The data of all primaries. Unlike a snapshot, it leaves roles, slots and connections as they are."""

    def __init__(self, deployment: Deployment[Any]) -> None:
        self.deployment = deployment
        self._copies = [take(node.server) for node in self._primaries()]
        engines: list[Any] = [node.server.state.scripting for node in self._primaries()]
        self._scripts = {code.source for each in engines if each for code in each.scripts.known.values()}

    def _primaries(self) -> list[LocalNode]:
        running = self.deployment.running
        return [node for node in running if not (node.is_replica or node.server.config.is_sentinel)]

    def restore(self) -> None:
        """Replace the data of each primary with the keys that belong to it now."""
        timed = {key: value for copy in self._copies for key, value in copy.timed_hashes.items()}
        for node in self._primaries() if self._copies else ():
            databases: dict[int, list[tuple[bytes, bytes, int]]] = {}
            for copy in self._copies:
                for number, entries in copy.databases.items():
                    databases.setdefault(number, []).extend(each for each in entries if _owns(node, each[0]))
            put_back(node.server, replace(self._copies[0], databases=databases, timed_hashes=timed))

    def load_scripts(self) -> None:
        """Give each primary the earlier scripts, which a restart has removed."""
        for node in self._primaries():
            for source in self._scripts:
                node.run("SCRIPT", "LOAD", source)


def _owns(node: LocalNode, key: bytes) -> bool:
    if node.server.cluster is None:
        return True
    state = driver_of(node).core.state
    return state.slots[key_slot(key)] is state.myself
