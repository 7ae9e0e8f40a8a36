"""Lists the elements in the recorded state of a key."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.values import Value

_MIN_VALUE_LENGTH: Final = 4
"""Shorter values, such as flags, are ignored, because two of them may well be equal by chance."""


def list_elements(state: KeyState | None) -> set[bytes]:
    """Return the members, fields and values of a key."""
    return {part for item in _recorded_items(state).items() for part in item if isinstance(part, bytes)}


def list_removed_elements(old: KeyState, new: KeyState | None) -> set[bytes]:
    """Return the members, fields and values that were removed. Overwritten values do not count."""
    if old.type == "string":
        if new is not None:
            return set()
        return {value for value in list_elements(old) if len(value) >= _MIN_VALUE_LENGTH}
    kept = _recorded_items(new)
    removed = set()
    for name, value in _recorded_items(old).items():
        if isinstance(name, bytes) and name not in kept:
            removed.add(name)
            if isinstance(value, bytes) and len(value) >= _MIN_VALUE_LENGTH:
                removed.add(value)
    return removed - {b""}


def _recorded_items(state: KeyState | None) -> dict[Value, Value]:
    """Map a key's members or fields to their scores or values, as far as they are recorded."""
    if state is None or state.items is None:
        return {}
    return dict(state.items)
