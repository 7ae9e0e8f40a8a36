"""Shortens the events of a run to what a reader needs to follow its fault."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.deployment.events.timeline import Event

_FIRST_LINES: Final = 14
_LAST_LINES: Final = 6
_is_detail = re.compile(r"fault \d+ |hears |[+-](failover-state|slave|config-update|new-epoch|vote)").match
"""Whether an event is a small step of a failover, or only says how a fault is made."""


def short_story(events: Iterable[Event]) -> list[str]:
    """The lines of the story. An event that several nodes report has one line."""
    equal: dict[str, list[Event]] = {}
    for event in events:
        if not _is_detail(event.what):
            equal.setdefault(event.what, []).append(event)
    lines = []
    for first, *others in equal.values():
        nodes = {event.node for event in others} - {first.node}
        lines.append(f"{first} (and {counted(len(nodes), 'more node')})" if nodes else str(first))
    if len(lines) > _FIRST_LINES + _LAST_LINES + 1:
        lines[_FIRST_LINES:-_LAST_LINES] = [f"   ... {len(lines) - _FIRST_LINES - _LAST_LINES} more events"]
    return lines
