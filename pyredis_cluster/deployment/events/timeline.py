"""The events on the servers of a test, or of `up` and `run`, in one list."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.events.cluster_watch import ClusterWatch
from pyredis_cluster.deployment.events.request_texts import command_text, one_of_each_slot, with_slots

if TYPE_CHECKING:
    from pyredis_cluster.cluster.core import ClusterCore
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.protocol.errors import CommandError
    from pyredis_cluster.server.server import Server

_EVENTS_KEPT: Final = 1000
_MOST_CHARACTERS: Final = 300
_HANDSHAKE: Final = re.compile(r"'(?:MAINT_NOTIFICATIONS|SETINFO)'\. Try CLIENT HELP", re.IGNORECASE)
"""Matches the errors for CLIENT SETINFO and CLIENT MAINT_NOTIFICATIONS in versions that lack them.

Client libraries try these optional commands whenever they connect.
"""


class Event:
    """An event on a server, such as a failure, a vote, a change of slots or an error reply to a client.

    `time_s` is in seconds after the start of the servers or of the test, `node` the address of the server
    that reports it, `what` its text, and `count` how often it happened in a row. `is_error` tells that it is
    an error reply.
    """

    __slots__ = ("count", "is_error", "node", "time_s", "what")

    def __init__(self, time_s: float, node: str, what: str, *, is_error: bool = False) -> None:
        self.is_error = is_error
        self.time_s = time_s
        self.node = node
        self.what = what
        self.count = 1

    def __str__(self) -> str:
        times = f" (×{self.count})" if self.count > 1 else ""
        return f"{self.time_s:+9.3f}s {self.node} {self.what}{times}"

    def __repr__(self) -> str:
        return f"<Event {str(self).strip()}>"


class Timeline:
    """The latest events of all servers, in order. `now_s` returns the time of the servers."""

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._begun_s = now_s()
        self._errors: dict[tuple[str, str], Event] = {}
        self.events: deque[Event] = deque(maxlen=_EVENTS_KEPT)
        self.listeners: list[Callable[[Event], object]] = []
        """Functions that are called with each new event, but not for a repetition."""

    def begin(self) -> None:
        """Delete all events, and measure the time of later events from now."""
        self._begun_s = self._now_s()
        self._errors.clear()
        self.events.clear()

    def note(self, node: str, what: str) -> None:
        """Add an event of the server at the address `node`; `what` is its text."""
        self._errors.clear()
        self._add(node, what)

    def note_error(self, node: str, kind: str, what: str) -> None:
        """Add an event for an error reply of a server, or count one more repetition of an earlier one.

        It is a repetition if the server had an error of the same `kind` before, and all events since that one
        were error replies, too.
        """
        event = self._errors.get((node, kind))
        if event is None:
            self._errors[node, kind] = self._add(node, what, is_error=True)
        else:
            event.count += 1

    def _add(self, node: str, what: str, *, is_error: bool = False) -> Event:
        event = Event(self._now_s() - self._begun_s, node, what[:_MOST_CHARACTERS], is_error=is_error)
        self.events.append(event)
        for listener in self.listeners:
            listener(event)
        return event

    def __str__(self) -> str:
        return "\n".join(map(str, self.events))


class NodeObserver:
    """Adds the events of one server to a `Timeline`.

    `core` returns the server's view of its cluster, or None if it is not a cluster node.
    """

    def __init__(self, timeline: Timeline, node: str, core: Callable[[], ClusterCore | None]) -> None:
        self._timeline = timeline
        self._node = node
        self._core = core
        self._watch: ClusterWatch | None = None
        self._crossing = ""

    def error_replied(self, entry: Entry | None, error: CommandError) -> None:
        """Record an error reply to a client as an event.

        Unknown-subcommand errors for CLIENT SETINFO and CLIENT MAINT_NOTIFICATIONS are left out, because
        client libraries try these commands whenever they connect.
        """
        if _HANDSHAKE.search(str(error)):
            return
        name = command_text(entry.command.name) if entry is not None else "unknown command"
        kind = f"{name} {error.code!r}"
        crossing, self._crossing = self._crossing, ""
        self._timeline.note_error(self._node, kind, f"error to a client: {name}: {error}{crossing}")

    def slots_crossed(self, keys: list[bytes]) -> None:
        """Name the keys and their slots in the event for the CROSSSLOT error that follows."""
        self._crossing = f": {with_slots(one_of_each_slot(keys))}"

    def told(self, what: str) -> None:
        """Add an event of this server; `what` is its text."""
        self._timeline.note(self._node, what)

    def cluster_changed(self) -> None:
        """Add an event for each change in the server's view of the cluster."""
        core = self._core()
        if core is None:
            return
        if self._watch is None:
            self._watch = ClusterWatch(core.state)
            return
        for what in self._watch.changes():
            self._timeline.note(self._node, what)


def observe(server: Server, timeline: Timeline, address: str) -> None:
    """From now on, add the events of the server at `address` to `timeline`."""
    observer = NodeObserver(timeline, address, lambda: server.cluster.core if server.cluster else None)
    server.state.observer = observer
    observer.cluster_changed()
