"""The state that all browser tabs share: node states, timeline, test traffic and clock speed."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cli.web.actions import Actions
from pyredis_cluster.cli.web.client import NodeClient
from pyredis_cluster.cli.web.frame import FrameBuilder, Json
from pyredis_cluster.cli.web.pace import ClockSpeed
from pyredis_cluster.cli.web.source import StateCollector
from pyredis_cluster.cli.web.taps import MessageTaps, NodeMessage
from pyredis_cluster.cli.web.traffic import Traffic
from pyredis_cluster.cli.web.watched_nodes import WatchedNodes
from pyredis_cluster.diagnosis.survey import Survey
from pyredis_cluster.diagnosis.timeline import Entry, TextTimeline
from pyredis_cluster.diagnosis.wording import counted

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event

_WRITE_LIMIT_S: Final = 0.5
_ACTION_LIMIT_S: Final = 120.0
_ONE_LOSS_S: Final = 5.0
"""Lost writes that are found within this many seconds share a sentence."""


class PageState:
    """Tracks the watched nodes for all open browser tabs. Its memory use is bounded."""

    def __init__(self, watched: WatchedNodes) -> None:
        self.watched = watched
        self._source = StateCollector(watched)
        self._taps = MessageTaps()
        self._framer = FrameBuilder()
        self._flights: list[NodeMessage] = []
        self._loss: tuple[Entry, int] | None = None
        self.survey = Survey([])
        self.timeline = TextTimeline()
        self.actions = Actions(watched, self._source.survey, self.client(_ACTION_LIMIT_S))
        self.traffic = Traffic(self.client(_WRITE_LIMIT_S), lambda: self.survey, self._record_loss)
        self.pace = ClockSpeed(watched.clock) if watched.clock is not None else None
        if watched.timeline is not None:
            watched.timeline.listeners.append(self._on_event)

    def client(self, limit_s: float) -> NodeClient:
        """Return a new client of the nodes, which waits `limit_s` seconds for each reply."""
        return NodeClient(
            self.watched.credentials, limit_s, lambda address: self.survey.at(address) is not None
        )

    def look(self, *, is_watched: bool) -> None:
        """Refresh the state of all nodes, and add the changes to the timeline.

        Messages between nodes are only collected if `is_watched`, which means that a tab is open.
        """
        members = self.watched.members()
        self.survey = survey = self._source.survey()
        reporting = [f"{each.host}:{each.port}" for each in members]
        reporting += map(str, self.watched.startup_addresses) if self.watched.timeline is not None else ()
        self.timeline.follow(survey, time.time(), reporting)
        self._taps.attach(members, on=is_watched)
        addresses = {node.node_id: node.address for node in survey.nodes}
        self._flights = [each._replace(sender=addresses.get(each.sender, "")) for each in self._taps.take()]

    def frame(self, selected: str) -> Json:
        """Return everything that a page draws, except for the timeline."""
        counts = {name: self.traffic.counts[name] for name in ("acknowledged", "failed", "lost")}
        return self._framer.frame(self.survey, selected, self.timeline.moves.running) | {
            "flights": self._flights,
            "traffic": {"isOn": self.traffic.is_on, **counts},
            "speed": self.pace.speed if self.pace is not None else 1,
        }

    def _on_event(self, event: Event) -> None:
        if event.is_error:
            return
        self.timeline.note(event.node, event.kind, event.fields, time.time())
        if event.kind == "reset":
            self.begin_again()

    def begin_again(self) -> None:
        """Prepare for a reset: forget the traffic and the timeline, and let the clock run normally."""
        self.traffic.forget()
        self.timeline.begin_again()
        if self.pace is not None:
            self.pace.set(1)

    def _record_loss(self, count: int) -> None:
        """Add lost writes to the timeline. Losses in quick succession share one entry."""
        now_s = time.time()
        if self._loss is None or now_s - self._loss[0].time_s > _ONE_LOSS_S:
            self._loss = self.timeline.add(now_s, "", "bad"), 0
        entry, total = self._loss
        total += count
        self._loss = entry, total
        entry.text = f"The client finds {counted(total, 'acknowledged write')} lost."

    async def close(self) -> None:
        """Stop everything, and close all connections."""
        self.begin_again()
        self.actions.close()
        await self._source.close()
