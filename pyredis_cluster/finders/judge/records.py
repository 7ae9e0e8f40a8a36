"""Reads the fields of a *record*: a string with JSON, or a hash, whose values may also be JSON."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Words

Scalar = str | int | float | bool | None
_Path = tuple[str | int, ...]


class Field(NamedTuple):
    """The place of one value in a record. `path` has the names and indexes that lead to it inside JSON."""

    hash_field: bytes | None
    path: _Path

    @property
    def names(self) -> _Path:
        """The path inside JSON, or else the hash's field. A hash field with JSON names a whole record."""
        return self.path or ((self.hash_field or b"").decode(errors="replace"),)

    def __str__(self) -> str:
        return ".".join(map(str, self.names))


def read_fields(state: KeyState | None) -> dict[Field, Scalar]:
    """Return the values of a record by their places. The result is empty if the key is no record."""
    fields: dict[Field, Scalar] = {}
    for hash_field, data in _stored_values(state).items():
        document = parse_document(data)
        if document is not None:
            fields.update((Field(hash_field, path), value) for path, value in _iter_scalars(document))
        elif hash_field is not None:
            fields[Field(hash_field, ())] = data.decode(errors="surrogateescape")
    return fields


def build_edit(key: bytes, state: KeyState | None, field: Field, value: Scalar) -> Words:
    """Return the request that sets one of the fields from `read_fields`, and keeps the others and the TTL."""
    if field.path:
        document = parse_document(_stored_values(state)[field.hash_field])
        parent: Any = document
        for name in field.path[:-1]:
            parent = parent[name]
        parent[field.path[-1]] = value
        data = json.dumps(document).encode()
    else:
        data = str(value).encode(errors="surrogateescape")
    if field.hash_field is None:
        return b"SET", key, data, b"KEEPTTL"
    return b"HSET", key, field.hash_field, data


def parse_document(data: bytes) -> dict[str, Any] | list[Any] | None:
    """Return the JSON object or array in `data`, or None if it is anything else."""
    try:
        document = json.loads(data)
    except (ValueError, RecursionError):
        return None
    return document if isinstance(document, dict | list) else None


def _stored_values(state: KeyState | None) -> dict[bytes | None, bytes]:
    """Return a hash's values by field, or a string's value under None. Large values are left out."""
    if state is None or state.items is None:
        return {}
    if state.type == "string":
        data, _ = state.items[0]
        return {None: data} if isinstance(data, bytes) else {}
    if state.type == "hash":
        return {
            name: data for name, data in state.items if isinstance(name, bytes) and isinstance(data, bytes)
        }
    return {}


def _iter_scalars(document: dict[str, Any] | list[Any]) -> Iterator[tuple[_Path, Scalar]]:
    """Yield the path and value of each scalar in a JSON document, the outer ones first."""
    pending: list[tuple[_Path, Any]] = [((), document)]
    for path, node in pending:
        if isinstance(node, dict):
            pending.extend(((*path, name), child) for name, child in node.items())
        elif isinstance(node, list):
            pending.extend(((*path, index), child) for index, child in enumerate(node))
        else:
            yield path, node
