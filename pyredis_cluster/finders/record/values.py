"""Describes the results of calls without running any code of the user: even `repr` may send requests."""

from __future__ import annotations

from itertools import islice
from typing import Any, Final

_PLAIN: Final = (type(None), bool, int, float, str, bytes)
_BRACKETS: Final[dict[Any, str]] = {list: "[]", tuple: "()", set: "{}", frozenset: "{}"}
_MOST_ITEMS: Final = 30
_MOST_CHARACTERS: Final = 200
_STATUS_NAMES: Final = ("status_code", "_status_code", "status", "_status")
_HTTP_ERRORS: Final = range(400, 600)


def describe(value: Any, depth: int = 3) -> str:
    """A text like that of `repr`. An object shows only its attributes with plain values."""
    kind = type(value)
    if kind in _PLAIN:
        is_huge = kind is int and value.bit_length() > _MOST_CHARACTERS
        return "..." if is_huge else repr(value[:_MOST_CHARACTERS] if kind in (str, bytes) else value)
    if not depth:
        return "..."
    if issubclass(kind, dict):
        pairs = list(islice(dict.items(value), _MOST_ITEMS))
        return (
            "{" + ", ".join(f"{describe(key, 1)}: {describe(each, depth - 1)}" for key, each in pairs) + "}"
        )
    for base, brackets in _BRACKETS.items():
        if issubclass(kind, base):
            items = list(islice(vars(base)["__iter__"](value), _MOST_ITEMS))
            texts = [describe(each, depth - 1) for each in items]
            return ", ".join(sorted(texts) if brackets == "{}" else texts).join(brackets)
    plain = [(name, each) for name, each in attributes_of(value).copy().items() if type(each) in _PLAIN]
    return f"{kind.__name__}({', '.join(f'{name}={describe(each)}' for name, each in plain[:_MOST_ITEMS])})"


def is_failure(value: Any) -> bool:
    """Whether a result reports an error: it is or holds an exception, an HTTP error, or an `error` text."""
    if type(value) in (tuple, list):
        parts, statuses = value[:_MOST_ITEMS], value[:2] if type(value) is tuple else ()
    else:
        fields = value if type(value) is dict else attributes_of(value)
        if type(fields.get("error")) is str and fields["error"]:
            return True
        parts, statuses = [value, *islice(fields.values(), _MOST_ITEMS)], (*map(fields.get, _STATUS_NAMES),)
    return any(issubclass(type(each), BaseException) for each in parts) or any(
        issubclass(type(each), int) and each in _HTTP_ERRORS for each in statuses
    )


def attributes_of(value: object) -> dict[str, Any]:
    """The `__dict__` of an instance, unless it is a lazy proxy that defines even that."""
    slot = next((vars(kind)["__dict__"] for kind in type(value).__mro__ if "__dict__" in vars(kind)), None)
    found = slot.__get__(value) if slot is not None and type(slot).__name__ == "getset_descriptor" else None
    return found if type(found) is dict else {}
