"""Compares values. What is random or depends on the time is learned from repeated runs, never guessed."""

from __future__ import annotations

import contextlib
import json
import math
import pickletools
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.values import Composite, Response, Value, value_of

_WORD: Final = re.compile(r"[^\s<>,]+")
_SPREADS: Final = 20
_LEAST_MARGIN: Final = 0.5
"""A number that varies may lie outside its samples by `_SPREADS` times their range, and at least by this."""


def is_like(value: Value, samples: Sequence[Value]) -> bool:
    """Whether a value equals the results of repeated runs, in all parts on which those agree."""
    if value in samples:
        return True
    own: Any = _parsed(value)
    usual: list[Any] = list(map(_parsed, samples))
    if len(set(map(_form_of, usual))) > 1:
        return True
    if _form_of(own) != _form_of(usual[0]):
        return isinstance(usual[0], str | bytes) and type(value) is type(samples[0]) and len(set(usual)) > 1
    if isinstance(own, tuple):
        return all(is_like(part, others) for part, *others in zip(own, *usual, strict=True))
    if isinstance(own, Composite):
        fields, others = dict(own.fields), [dict(each.fields) for each in usual]
        steady = set(others[0]).intersection(*others)
        return all(
            name in fields and is_like(fields[name], [each[name] for each in others]) for name in steady
        )
    if len(set(usual)) == 1:
        return bool(own == usual[0])
    if isinstance(own, int | float):
        return bool(abs(own - usual[0]) <= max(_SPREADS * (max(usual) - min(usual)), _LEAST_MARGIN))
    return True


def _form_of(value: Value) -> object:
    if isinstance(value, Composite):
        return value.kind, len(value.fields)
    return len(value) if isinstance(value, tuple) else float if type(value) is int else type(value)


def _parsed(value: Value) -> Value:
    """The parts of a response, a pickle, JSON or a text, so that a random part does not hide the others."""
    if isinstance(value, Response):
        return value.status, value.body
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(value, bytes) and b"\x80" in value[:2]:  # It may have a prefix. Nothing is unpickled.
            codes = pickletools.genops(value[value.index(b"\x80") :])
            return tuple(
                value_of(code.name if data is None else data)
                for code, data, _ in codes
                if code.name != "FRAME"
            )
        if isinstance(value, str | bytes):
            return value_of(json.loads(value, parse_constant=str, parse_float=_finite), depth=20)
    with contextlib.suppress(UnicodeDecodeError):
        text = value.decode() if isinstance(value, bytes) else value
        if isinstance(text, str) and len(words := _WORD.findall(text)) > 1:
            return tuple(words)
    return value


def _finite(text: str) -> float:
    if math.isinf(number := float(text)):
        raise ValueError(text)
    return number


def leaves_of(value: Value) -> Iterator[Value]:
    """The numbers and strings that a value consists of."""
    match _parsed(value):
        case tuple(parts):
            yield from (leaf for part in parts for leaf in leaves_of(part))
        case Composite(fields=fields):
            yield from leaves_of(fields)
        case leaf:
            yield leaf.decode(errors="replace") if isinstance(leaf, bytes) else leaf


def content_of(state: KeyState | None) -> Value:
    """A key as a value. Overlapping calls may add to a list in any order."""
    if state is None or state.items is None:
        return state
    if state.type == "string":
        return state.has_ttl, state.items[0][0]
    items = Counter(name for name, _ in state.items).items() if state.type == "list" else state.items
    return state.has_ttl, state.size, Composite(state.type, tuple(items))
