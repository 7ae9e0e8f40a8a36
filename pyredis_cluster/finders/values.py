"""Immutable copies of replies and return values, for comparing them between runs.

Making a copy never runs the user's code, because even a `__repr__` may send requests to Redis.
"""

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
_MODULES_WITH_SAFE_STR: Final = ("datetime", "decimal", "fractions", "ipaddress", "uuid")


@dataclass(frozen=True, slots=True)
class Digest:
    """The size and checksum of a value that is too large to keep."""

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
    """The response from a framework's test client: an HTTP status or exit code, and the body or output.

    `is_error` means that it reports an error, such as HTTP 404. `is_crash` means that it reports an unhandled
    exception, such as HTTP 500.
    """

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
    """Return the data as bytes, or its `Digest` if it is longer than `MAX_BYTES`."""
    return bytes(data) if len(data) <= MAX_BYTES else Digest(len(data), zlib.crc32(data))


def freeze_value(original: Any, depth: int = 4) -> Value:
    """Return an immutable copy of any object, which can be compared with copies from other runs.

    Containers are copied down to `depth` levels, and only their first items are kept. The attributes of an
    instance are copied, but an instance inside such an attribute is reduced to its class name.
    """
    cls = type(original)
    if original is None or cls in (bool, int, float):
        return original  # type: ignore[no-any-return]
    if issubclass(cls, Enum):
        return f"{cls.__name__}.{original._name_}"
    if issubclass(cls, bytes | bytearray):
        return bytes_or_digest(original)
    if issubclass(cls, str):
        text = str.__str__(original)
        return text if len(text) <= MAX_BYTES else Digest(len(text), hash(text))
    if cls.__module__ in _MODULES_WITH_SAFE_STR:
        return str(original)
    return _freeze_parts(original, depth)


def _freeze_parts(original: Any, depth: int) -> Value:
    """Return an immutable copy of a container's items or an instance's attributes, `depth` levels deep."""
    cls = type(original)
    if depth <= 0:
        return Composite(cls.__name__)
    # The methods of the built-in classes are used, because a subclass may override them.
    if issubclass(cls, dict):
        names = _freeze_items(dict.keys(original), depth - 1)
        values = _freeze_items(dict.values(original), depth - 1)
        return Composite("dict", tuple(zip(names, values, strict=False)))
    for sequence_class in (list, tuple):
        if issubclass(cls, sequence_class):
            return _freeze_items(sequence_class.__iter__(original), depth - 1)
    for set_class in (set, frozenset):
        if issubclass(cls, set_class):
            members = _freeze_items(set_class.__iter__(original), depth - 1)
            return Composite("set", tuple((member, None) for member in members))
    if depth == 1:
        return Composite(cls.__name__)
    fields = tuple((name, freeze_value(value, depth=1)) for name, value in _iter_attributes(original))
    return Composite(cls.__name__, fields)


def _freeze_items(items: Iterable[object], depth: int) -> tuple[Value, ...]:
    """Return immutable copies of the first `_MAX_ITEMS` items."""
    first_items = list(islice(items, _MAX_ITEMS))  # In one step, as another thread may change the container.
    return tuple(freeze_value(item, depth) for item in first_items)


def _iter_attributes(instance: object) -> Iterator[tuple[str, object]]:
    """Yield the name and value of each attribute, from the `__dict__` and from slots."""
    yield from instance_dict(instance).copy().items()
    for cls in type(instance).__mro__:
        if "__slots__" not in vars(cls):
            continue
        for name, slot in vars(cls).items():
            if type(slot) is MemberDescriptorType:
                with contextlib.suppress(AttributeError):  # The slot is empty.
                    yield name, slot.__get__(instance)


def instance_dict(value: object) -> dict[str, Any]:
    """Return the `__dict__` of an object, without running any of its code.

    Return an empty dict if it has none, or if its class overrides `__dict__`, as a lazy proxy does.
    """
    descriptors = (vars(cls)["__dict__"] for cls in type(value).__mro__ if "__dict__" in vars(cls))
    descriptor = next(descriptors, None)
    if type(descriptor) is not GetSetDescriptorType:
        return {}
    attributes = descriptor.__get__(value)
    return attributes if type(attributes) is dict else {}
