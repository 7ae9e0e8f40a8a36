"""Small, comparable copies of single keys."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.finders.values import MAX_BYTES, Value, bytes_or_digest
from pyredis_cluster.persistence.rdb.dump import dump_payload

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database

_MAX_ELEMENTS: Final = 200


class KeyState(NamedTuple):
    """An existing key. `items` has its elements, each with its value or score; None if it is too large."""

    type: str
    has_ttl: bool = False
    size: int = 0
    items: tuple[tuple[Value, Value], ...] | None = None


States = Mapping[bytes, KeyState | None]
"""The state of each of some keys; None for a missing one."""


def copy_key_states(db: Database, keys: Iterable[bytes], *, is_exact: bool = False) -> States:
    """Copy these keys. Without `is_exact`, this is O(1) for each, and a large key has only its size."""
    distinct_keys = dict.fromkeys(keys)
    return {key: _copy_key_state(db, key, is_exact=is_exact) for key in distinct_keys}


def _copy_key_state(db: Database, key: bytes, *, is_exact: bool) -> KeyState | None:
    value = db.peek_only(key)
    if value is None:
        return None
    kind = value.type_name.decode()
    size = len(value)
    size_limit = MAX_BYTES if kind == "string" else _MAX_ELEMENTS
    # If a value counts its own bytes, its length does not tell how large it is.
    is_small = not value.knows_size and size <= size_limit
    items = None
    if is_small or is_exact:
        items = tuple(_list_items(kind, value))
    return KeyState(kind, has_ttl=key in db.expires, size=size, items=items)


def _list_items(kind: str, value: Any) -> Iterable[tuple[Value, Value]]:
    """Return the content of a key as pairs, such as (field, value), (member, score) or (element, None).

    For a stream or a module's type, return only a hash of its dump.
    """
    match kind:
        case "string":
            return [(bytes_or_digest(value.data), None)]
        case "list":
            return ((bytes_or_digest(data), None) for data in value)
        case "set":
            return sorted(value.members.items())
        case "hash":
            return ((name, bytes_or_digest(data)) for name, data in sorted(value.fields.items()))
        case "zset":
            return sorted(value.scores.items())
    return [(None, hash(dump_payload(value, compress=False)))]
