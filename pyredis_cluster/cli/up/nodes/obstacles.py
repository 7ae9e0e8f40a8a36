"""Watches the start of `up`: waits as long as the nodes make progress, and gives up if they are stuck.

An "obstacle" is a text that says why a node cannot become ready, such as `gets no answer from …`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.options import READY_S

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.progress import DataProgress, StartProgress
    from pyredis_cluster.deployment.node import LocalNode

_POLL_S = 0.1
_OBSTACLE_POLLS = 30
"""The start fails if more polls than this, plus one for each node, find the same obstacle.

Polls are counted instead of seconds, so that a busy machine gets more time.
"""
_MISSED_POLL_WEIGHT = 3
"""How much the count of an obstacle drops with each poll that does not find it."""


class NotReadyError(UpError):
    """The nodes run, but do not become ready."""


class StartStatus(NamedTuple):
    """The state of a starting node at one poll.

    `work` is its progress in loading, saving or transferring data, or None if it does none of these.
    `obstacle` says why it cannot become ready, such as `gets no answer from …`, or is empty. `warnings` are
    the last warnings in its log.
    """

    is_serving: bool = False
    work: DataProgress | None = None
    obstacle: str = ""
    warnings: Sequence[str] = ()
    is_loading: bool = False


def find_obstacle(node: LocalNode) -> str:
    """Return why `node` cannot become ready, or "" if it only needs more time."""
    # Imported here, because most starts finish before the first poll.
    from pyredis_cluster.deployment.surveying import collect_node_facts
    from pyredis_cluster.diagnosis.reasons import hindrance

    return hindrance(collect_node_facts(node))


def obstacle_message(address: str, status: StartStatus) -> str:
    """Return the message that says why a node is not ready, followed by the last warnings in its log."""
    return "\n  ".join([f"Node {address} is not ready: it {status.obstacle}.", *status.warnings])


class StartWatch:
    """Polls the starting nodes, shows their progress, and raises NotReadyError if they are stuck."""

    def __init__(self, progress: StartProgress) -> None:
        self._progress = progress
        self._obstacle_counts: Counter[tuple[str, str]] = Counter()
        self._furthest: Counter[tuple[str, str]] = Counter()
        """The highest progress so far, by (address, kind of work). A retry counts only once it gets further.
        """
        self._idle_polls = 0

    async def wait(
        self, ready: Awaitable[None], poll: Callable[[], Awaitable[Mapping[str, StartStatus]]]
    ) -> None:
        """Await `ready`, and meanwhile check the nodes periodically. Raise NotReadyError if they are stuck.

        `poll` returns the status of each node, by address.
        """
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
            self._obstacle_counts.clear()
            self._progress.show_work(work)
            return
        # While one node loads its data, the others may not have started yet, so obstacles are expected.
        if not any(status.is_loading for status in nodes.values()):
            self._check_obstacles(nodes)
        self._idle_polls += 1
        not_serving = [address for address, status in nodes.items() if not status.is_serving]
        if self._idle_polls * _POLL_S > READY_S + len(nodes):
            raise NotReadyError(
                f"These nodes did not become ready in time: {', '.join(not_serving or nodes)}."
            )
        if self._idle_polls > _OBSTACLE_POLLS:
            self._progress.show_waiting(len(nodes) - len(not_serving), len(nodes))

    def _record_progress(self, work: Mapping[str, DataProgress]) -> bool:
        """Record each node's progress with its data. Return whether any node got further than ever before."""
        reached = Counter({(address, progress.text): progress.done for address, progress in work.items()})
        has_advanced = not reached <= self._furthest
        self._furthest |= reached
        return has_advanced

    def _check_obstacles(self, nodes: Mapping[str, StartStatus]) -> None:
        """Raise NotReadyError if a node has given the same reason for not being ready in too many polls."""
        seen = [(address, status.obstacle) for address, status in nodes.items() if status.obstacle]
        # Lower the count of an obstacle that this poll did not find, but do not reset it: an obstacle
        # disappears briefly each time that the node retries.
        not_seen = self._obstacle_counts.keys() - seen
        self._obstacle_counts -= Counter(dict.fromkeys(not_seen, _MISSED_POLL_WEIGHT))
        self._obstacle_counts.update(seen)
        limit = _OBSTACLE_POLLS + len(nodes)
        stuck_addresses = [address for address, text in seen if self._obstacle_counts[address, text] > limit]
        if stuck_addresses:
            # Prefer a node with warnings in its log, because they may name the cause.
            address = max(stuck_addresses, key=lambda address: bool(nodes[address].warnings))
            raise NotReadyError(obstacle_message(address, nodes[address]))
