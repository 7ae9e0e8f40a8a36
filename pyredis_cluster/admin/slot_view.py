"""Reads the state of one slot from a reply to CLUSTER NODES.

With a thousand open slots, parsing a whole reply takes longer than repairing one slot.
"""

from __future__ import annotations

from bisect import bisect_right

from pyredis_cluster.admin.errors import AdminError
from pyredis_cluster.admin.topology import Node, parse_nodes
from pyredis_cluster.protocol.node_lines import leading_number

_ID = 0
_FLAGS = 2
_FIELDS_BEFORE_SLOTS = 8


class SlotView:
    """One node's view of a slot. The nodes that it returns have no other slots. Raises AdminError."""

    def __init__(self, text: str, slot: int) -> None:
        self._lines = [line.split(" ", _FIELDS_BEFORE_SLOTS) for line in text.split("\n") if line]
        self._slot = slot
        if any(len(fields) < _FIELDS_BEFORE_SLOTS for fields in self._lines):
            raise AdminError("Error: invalid CLUSTER NODES reply")

    def myself(self) -> Node:
        """The node that sent the reply."""
        for fields in self._lines:
            if "myself" in fields[_FLAGS]:
                return self._parse(fields)
        raise AdminError("Error: invalid CLUSTER NODES reply")

    def primary_ids(self) -> set[str]:
        """The ids of all primaries."""
        return {fields[_ID] for fields in self._lines if "master" in fields[_FLAGS]}

    def is_owner(self, node_id: str) -> bool:
        """Whether the slot belongs to this node."""
        return any(self._parse(fields).slots for fields in self._lines if fields[_ID] == node_id)

    def _parse(self, fields: list[str]) -> Node:
        words = fields[:_FIELDS_BEFORE_SLOTS]
        slots = "".join(fields[_FIELDS_BEFORE_SLOTS:])
        # The ranges come first, in ascending order, and then the open slots.
        if _has_slot(slots.partition("[")[0].split(), self._slot):
            words.append(str(self._slot))
        _, bracket, rest = slots.partition(f"[{self._slot}-")
        if bracket:
            words.append(bracket + rest.partition(" ")[0])
        return parse_nodes(" ".join(words))[0]


def _has_slot(ranges: list[str], slot: int) -> bool:
    """Whether one of the ascending ranges, such as `5` or `7-10`, contains the slot. O(log ranges)."""
    count = bisect_right(ranges, slot, key=leading_number)
    return count > 0 and slot <= leading_number(ranges[count - 1].rpartition("-")[2])
