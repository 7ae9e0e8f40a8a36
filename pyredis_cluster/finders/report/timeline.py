"""Shortens the servers' events during a run to a few lines for the report."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.deployment.events.timeline import Event

_FIRST_LINES: Final = 14
_LAST_LINES: Final = 6
_DETAILS: Final = frozenset({"fault_began", "fault_ended", "heard_again"})
"""The kinds of events that only tell how a fault is made and undone."""
_SMALL_STEPS: Final = ("+failover-state", "+slave", "-slave", "+config-update", "+new-epoch", "+vote")
"""The prefixes of the channels on which sentinels publish the small steps of a failover."""


def short_story(events: Sequence[Event]) -> list[str]:
    """One line for each distinct event, from the last request with a fault on, without details.

    The middle of a long story is left out.
    """
    begin = max((at for at, event in enumerate(events) if event.kind == "request_hit"), default=0)
    equal: dict[str, list[Event]] = {}
    for event in events[begin:]:
        if event.kind not in _DETAILS and not str(event.fields.get("channel")).startswith(_SMALL_STEPS):
            equal.setdefault(event.what, []).append(event)
    lines = []
    for first, *others in equal.values():
        nodes = {event.node for event in others} - {first.node}
        lines.append(f"{first} (and {counted(len(nodes), 'more node')})" if nodes else str(first))
    if len(lines) > _FIRST_LINES + _LAST_LINES + 1:
        lines[_FIRST_LINES:-_LAST_LINES] = [f"   ... {len(lines) - _FIRST_LINES - _LAST_LINES} more events"]
    return lines
