"""Small, comparable copies of single keys."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.finders.values import MOST_BYTES, Value, shortened
from pyredis_cluster.persistence.rdb.dump import dump_payload

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database

_MOST_ELEMENTS: Final = 200


class KeyState(NamedTuple):
    """An existing key. `items` has its elements, each with its value or score; None if it is too large."""

    type: str
    has_ttl: bool = False
    size: int = 0
    items: tuple[tuple[Value, Value], ...] | None = None


States = Mapping[bytes, KeyState | None]
"""The state of each of some keys; None for a missing one."""


def states_of(db: Database, keys: Iterable[bytes], *, is_exact: bool = False) -> States:
    """Copy these keys. Unless that `is_exact`, it is O(1) for each, and a large key has only its size."""
    states: dict[bytes, KeyState | None] = dict.fromkeys(keys)
    for key in states:
        if (value := db.peek_only(key)) is not None:
            kind, size = value.type_name.decode(), len(value)
            is_small = not value.knows_size and size <= (MOST_BYTES if kind == "string" else _MOST_ELEMENTS)
            items = tuple(_items_of(kind, value)) if is_small or is_exact else None
            states[key] = KeyState(kind, key in db.expires, size, items)
    return states


def _items_of(kind: str, value: Any) -> Iterable[tuple[Value, Value]]:
    match kind:
        case "string":
            return [(shortened(value.data), None)]
        case "list":
            return ((shortened(each), None) for each in value)
        case "set":
            return sorted(value.members.items())
        case "hash":
            return ((name, shortened(each)) for name, each in sorted(value.fields.items()))
        case "zset":
            return sorted(value.scores.items())
    return [(None, hash(dump_payload(value, compress=False)))]
