"""Notices that a test injects faults or changes the topology itself."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.deployment.faults import NodeFaults

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event, Timeline
    from pyredis_cluster.deployment.shapes.base import Deployment

_FAULT_EVENTS: Final = frozenset({
    "killed", "stopped", "paused", "started", "fault_began",
    "became_primary", "endpoint_moved", "slot_migrating", "slots_gained", "+switch-master",
})  # fmt: skip
"""The kinds of events, and a channel of sentinels, that show a fault or a change of the topology."""


class OwnFaultWatch:
    """Detects whether a test injects faults or changes the topology itself, such as by killing a node.

    It listens to the servers' events during a run in which we inject nothing.
    """

    def __init__(self) -> None:
        self.has_seen_fault = False
        self._listeners: dict[Timeline, Callable[[Event], None]] = {}

    def watch(self, deployment: Deployment[Any]) -> None:
        """Begin to watch a deployment, unless it is watched already."""
        timeline = deployment.node_host.timeline
        if timeline in self._listeners:
            return
        if any(NodeFaults(node.server).active for node in deployment.running):
            self.has_seen_fault = True
        listener = partial(self._note_event, deployment)
        self._listeners[timeline] = listener
        timeline.listeners.append(listener)

    def _note_event(self, deployment: Deployment[Any], event: Event) -> None:
        """Set `has_seen_fault` if an event shows a fault or a change of the topology."""
        if deployment.has_ended:  # The end of a `with` block stops the nodes, too.
            return
        if event.fields.get("channel", event.kind) in _FAULT_EVENTS:
            self.has_seen_fault = True

    def stop(self) -> None:
        """Stop listening to all timelines."""
        for timeline, listener in self._listeners.items():
            if listener in timeline.listeners:  # `pyredis-cluster run` clears them when it stops the nodes.
                timeline.listeners.remove(listener)
