"""Watches the start of `up`: waits as long as the nodes make progress, and gives up if they are stuck."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.cli.up.options import READY_S
from pyredis_cluster.cli.up.shape import UpError

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.progress import DataProgress, StartProgress
    from pyredis_cluster.server.server import Server

_POLL_S = 0.1
_POLLS = 30
"""How many polls must find the same obstacle, plus one for each node.

They are counted instead of seconds, so that a busy machine gets more time.
"""


class NotReadyError(UpError):
    """The nodes run, but do not become ready."""


class StartStatus(NamedTuple):
    """The progress of a starting node at one moment.

    `obstacle` says what keeps it from becoming ready, such as `gets no answer from …`, or is empty.
    """

    is_serving: bool = False
    work: DataProgress | None = None
    obstacle: str = ""
    warnings: Sequence[str] = ()
    is_loading: bool = False


def find_obstacle(server: Server) -> str:
    """Return why `server` cannot become ready, or an empty text if it only has to wait."""
    # Imported here, because most starts are over before anybody asks.
    from pyredis_cluster.deployment.surveying import collect_server_facts
    from pyredis_cluster.diagnosis.reasons import hindrance

    return hindrance(collect_server_facts(server))


def obstacle_message(address: str, status: StartStatus) -> str:
    """Return the message for a node that has an obstacle, with the last warnings from its log."""
    return "\n  ".join([f"Node {address} is not ready: it {status.obstacle}.", *status.warnings])


class StartWatch:
    """Polls the starting nodes, shows their progress, and raises NotReadyError if they are stuck."""

    def __init__(self, progress: StartProgress) -> None:
        self._progress = progress
        self._obstacles: Counter[tuple[str, str]] = Counter()
        self._furthest: Counter[tuple[str, str]] = Counter()
        """How far each node has come with each kind of work. Repeating failed work is no advance."""
        self._idle_polls = 0

    async def wait(
        self, ready: Awaitable[None], poll: Callable[[], Awaitable[Mapping[str, StartStatus]]]
    ) -> None:
        """Wait for `ready`. `poll` gives each node's status, by address. Raises NotReadyError."""
        waiting = asyncio.ensure_future(ready)
        try:
            while not (await asyncio.wait([waiting], timeout=_POLL_S))[0]:
                self.check(await poll())
            waiting.result()
        finally:
            waiting.cancel()

    def check(self, nodes: Mapping[str, StartStatus]) -> None:
        """Evaluate one poll of the nodes. Raise NotReadyError if the start is stuck."""
        work = {address: status.work for address, status in nodes.items() if status.work}
        if self._record_progress(work):
            self._idle_polls = 0
            self._obstacles.clear()
            self._progress.show_work(work)
            return
        # While one node loads its data, the others may be yet to start.
        if not any(status.is_loading for status in nodes.values()):
            self._check_obstacles(nodes)
        self._idle_polls += 1
        late = [address for address, status in nodes.items() if not status.is_serving]
        if self._idle_polls * _POLL_S > READY_S + len(nodes):
            raise NotReadyError(f"These nodes did not become ready in time: {', '.join(late or nodes)}.")
        if self._idle_polls > _POLLS:
            self._progress.show_waiting(len(nodes) - len(late), len(nodes))

    def _record_progress(self, work: Mapping[str, DataProgress]) -> bool:
        """Record how far each node is with its work. Return whether any has come further than before."""
        reached = Counter({(address, each.text): each.done for address, each in work.items()})
        advances = not reached <= self._furthest
        self._furthest |= reached
        return advances

    def _check_obstacles(self, nodes: Mapping[str, StartStatus]) -> None:
        """Raise NotReadyError if a node has had the same obstacle for too many polls."""
        seen = [(address, status.obstacle) for address, status in nodes.items() if status.obstacle]
        # An obstacle that a poll misses keeps most of its count: each new attempt hides it briefly.
        self._obstacles -= Counter(dict.fromkeys(self._obstacles.keys() - seen, 3))
        self._obstacles.update(seen)
        lasting = [address for address, text in seen if self._obstacles[address, text] > _POLLS + len(nodes)]
        if lasting:
            address = max(lasting, key=lambda address: bool(nodes[address].warnings))
            raise NotReadyError(obstacle_message(address, nodes[address]))
