"""Immutable copies of replies and results. Making one runs no user code: even `repr` may send requests."""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from itertools import islice
from types import MemberDescriptorType
from typing import Any, Final, TypeAlias

MOST_BYTES: Final = 100_000
_MOST_ITEMS: Final = 200
_WITH_SAFE_TEXT: Final = ("datetime", "decimal", "fractions", "ipaddress", "uuid")


@dataclass(frozen=True, slots=True)
class Digest:
    """Stands for a value that is too large to keep."""

    size: int
    checksum: int


@dataclass(frozen=True, slots=True)
class Composite:
    """A dictionary, a set, or an object of the class `kind`. The order of its fields means nothing."""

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


def shortened(data: bytes | bytearray) -> bytes | Digest:
    """The bytes, or their digest if there are too many."""
    return bytes(data) if len(data) <= MOST_BYTES else Digest(len(data), zlib.crc32(data))


def value_of(original: Any, depth: int = 4) -> Value:
    """Copy any object. An object within another object, such as its Redis client, keeps only its class."""
    kind = type(original)
    if original is None or kind in (bool, int, float):
        return original  # type: ignore[no-any-return]
    if issubclass(kind, Enum):
        return f"{kind.__name__}.{original._name_}"
    if issubclass(kind, bytes | bytearray):
        return shortened(original)
    if issubclass(kind, str):
        text = str.__str__(original)
        return text if len(text) <= MOST_BYTES else Digest(len(text), hash(text))
    if kind.__module__ in _WITH_SAFE_TEXT:
        return str(original)
    base: Any = next((each for each in (dict, list, tuple, set, frozenset) if issubclass(kind, each)), None)
    if depth <= 0 or (base is None and depth == 1):
        return Composite(kind.__name__)
    if base is None:
        return Composite(
            kind.__name__, tuple((name, value_of(each, 1)) for name, each in _fields_of(original))
        )
    items = tuple(value_of(each, depth - 1) for each in list(islice(base.__iter__(original), _MOST_ITEMS)))
    if base is dict:
        values = (value_of(each, depth - 1) for each in list(islice(dict.values(original), _MOST_ITEMS)))
        return Composite("dict", tuple(zip(items, values, strict=False)))
    return items if base in (list, tuple) else Composite("set", tuple((each, None) for each in items))


def _fields_of(instance: object) -> Iterator[tuple[str, object]]:
    yield from attributes_of(instance).copy().items()
    for kind in type(instance).__mro__:
        for name, slot in vars(kind).items() if "__slots__" in vars(kind) else ():
            if type(slot) is MemberDescriptorType:
                with contextlib.suppress(AttributeError):  # The slot is empty.
                    yield name, slot.__get__(instance)


def attributes_of(value: object) -> dict[str, Any]:
    """The `__dict__` of an instance, unless it is a lazy proxy that defines even that."""
    slot = next((vars(kind)["__dict__"] for kind in type(value).__mro__ if "__dict__" in vars(kind)), None)
    found = slot.__get__(value) if slot is not None and type(slot).__name__ == "getset_descriptor" else None
    return found if type(found) is dict else {}
