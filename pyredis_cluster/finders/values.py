"""Immutable copies of replies and results. Making one runs no user code: even `repr` may send requests."""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import Enum
from itertools import islice
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Any, Final, TypeAlias

MAX_BYTES: Final = 100_000
_MAX_ITEMS: Final = 200
_WITH_SAFE_TEXT: Final = ("datetime", "decimal", "fractions", "ipaddress", "uuid")


@dataclass(frozen=True, slots=True)
class Digest:
    """Stands for a value that is too large to keep."""

    size: int
    checksum: int


@dataclass(frozen=True, slots=True)
class Composite:
    """An immutable copy of a dict, a set or an object.

    `kind` is "dict", "set" or the name of the class. `fields` has its (name, value) pairs, whose order is not
    significant.
    """

    kind: str
    fields: tuple[tuple[Value, Value], ...] = ()


@dataclass(frozen=True, slots=True)
class Response:
    """What a framework's test client returns: an HTTP status or an exit code, and the body or output."""

    status: int
    body: Value
    is_error: bool = False
    is_crash: bool = False


@dataclass(frozen=True, slots=True)
class ErrorReply:
    """An error from the server. `code` is its first word, such as NOSCRIPT."""

    code: str


Value: TypeAlias = (
    "int | float | str | bytes | tuple[Value, ...] | Composite | Digest | Response | ErrorReply | None"
)


def bytes_or_digest(data: bytes | bytearray) -> bytes | Digest:
    """Return the bytes, or their digest if there are too many."""
    return bytes(data) if len(data) <= MAX_BYTES else Digest(len(data), zlib.crc32(data))


def freeze_value(original: Any, depth: int = 4) -> Value:
    """Return an immutable copy of any object. A nested object keeps only its class name."""
    kind = type(original)
    if original is None or kind in (bool, int, float):
        return original  # type: ignore[no-any-return]
    if issubclass(kind, Enum):
        return f"{kind.__name__}.{original._name_}"
    if issubclass(kind, bytes | bytearray):
        return bytes_or_digest(original)
    if issubclass(kind, str):
        text = str.__str__(original)
        return text if len(text) <= MAX_BYTES else Digest(len(text), hash(text))
    if kind.__module__ in _WITH_SAFE_TEXT:
        return str(original)
    return _freeze_parts(original, depth)


def _freeze_parts(original: Any, depth: int) -> Value:
    """Copy a container or an instance, down to `depth` levels."""
    kind = type(original)
    if depth <= 0:
        return Composite(kind.__name__)
    # The methods of the built-in classes are used, because a subclass may override them.
    if issubclass(kind, dict):
        names = _freeze_items(dict.keys(original), depth - 1)
        values = _freeze_items(dict.values(original), depth - 1)
        return Composite("dict", tuple(zip(names, values, strict=False)))
    for sequence_class in (list, tuple):
        if issubclass(kind, sequence_class):
            return _freeze_items(sequence_class.__iter__(original), depth - 1)
    for set_class in (set, frozenset):
        if issubclass(kind, set_class):
            members = _freeze_items(set_class.__iter__(original), depth - 1)
            return Composite("set", tuple((member, None) for member in members))
    if depth == 1:
        return Composite(kind.__name__)
    fields = tuple((name, freeze_value(value, depth=1)) for name, value in _iter_attributes(original))
    return Composite(kind.__name__, fields)


def _freeze_items(items: Iterable[object], depth: int) -> tuple[Value, ...]:
    first_items = list(islice(items, _MAX_ITEMS))  # In one step, as another thread may change the container.
    return tuple(freeze_value(item, depth) for item in first_items)


def _iter_attributes(instance: object) -> Iterator[tuple[str, object]]:
    """Yield the name and value of each attribute, from the `__dict__` and from slots."""
    yield from instance_dict(instance).copy().items()
    for kind in type(instance).__mro__:
        if "__slots__" not in vars(kind):
            continue
        for name, slot in vars(kind).items():
            if type(slot) is MemberDescriptorType:
                with contextlib.suppress(AttributeError):  # The slot is empty.
                    yield name, slot.__get__(instance)


def instance_dict(value: object) -> dict[str, Any]:
    """Return the `__dict__` of an object, without running any of its code.

    Return an empty dict if it has none, or if its class overrides `__dict__`, as a lazy proxy does.
    """
    descriptors = (vars(kind)["__dict__"] for kind in type(value).__mro__ if "__dict__" in vars(kind))
    descriptor = next(descriptors, None)
    if type(descriptor) is not GetSetDescriptorType:
        return {}
    attributes = descriptor.__get__(value)
    return attributes if type(attributes) is dict else {}
