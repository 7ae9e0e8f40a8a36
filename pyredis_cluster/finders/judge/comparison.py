"""Compares values, ignoring the parts that repeated runs show to be random or time-dependent."""

from __future__ import annotations

import json
import math
import pickletools
import re
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

from pyredis_cluster.finders.judge.binary import has_fixed_layout, is_binary, matches_fixed_bytes
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.values import MAX_BYTES, Composite, Response, Value, freeze_value

_WORD: Final = re.compile(r"[^\s<>,]+")
_PICKLE_START: Final = b"\x80"
_COMPRESSED_STARTS: Final = (b"\x78\x01", b"\x78\x5e", b"\x78\x9c", b"\x78\xda", b"\x1f\x8b")
"""The headers of zlib and gzip."""
_MARGIN_FACTOR: Final = 20
"""A number that varies may differ from the first sample by this many times the range of all samples."""
_MIN_MARGIN: Final = 0.5
"""A number that varies may always differ by this much, however close together the samples are."""


def matches_samples(value: Value, samples: Sequence[Value]) -> bool:
    """Return whether `value` equals the `samples`, which are the same value in repeated runs.

    Parts that differ between the samples, such as random ids and timestamps, are ignored.
    """
    if value in samples:
        return True
    parsed = _split_into_parts(value)
    parsed_samples: list[Any] = [_split_into_parts(sample) for sample in samples]
    types_and_sizes = {_type_and_size(sample) for sample in parsed_samples}
    if len(types_and_sizes) > 1:
        return True  # The samples agree on nothing.
    if _type_and_size(parsed) in types_and_sizes:
        return _parts_match(parsed, parsed_samples)
    # A random word, such as a hexadecimal id, may happen to parse as a number.
    are_random_words = isinstance(parsed_samples[0], str | bytes) and len(set(samples)) > 1
    return are_random_words and type(value) is type(samples[0])


def _parts_match(value: Value, samples: list[Any]) -> bool:
    """Compare a value part by part with samples of the same type and size.

    A part that is equal in all samples must match exactly. A number that varies must be near the samples, and
    a binary record must match their constant bytes. Any other varying part is accepted.
    """
    if isinstance(value, tuple):
        return all(
            matches_samples(part, sample_parts) for part, *sample_parts in zip(value, *samples, strict=True)
        )
    if isinstance(value, Composite):
        return _fields_match(dict(value.fields), [dict(sample.fields) for sample in samples])
    if len(set(samples)) == 1:
        return value in samples
    if isinstance(value, int | float):
        margin = max(_MARGIN_FACTOR * (max(samples) - min(samples)), _MIN_MARGIN)
        return bool(abs(value - samples[0]) <= margin)
    if isinstance(value, bytes) and has_fixed_layout(samples):
        return matches_fixed_bytes(value, samples)
    return True


def varies_entirely(samples: Sequence[Value]) -> bool:
    """Return whether the samples, the same value in repeated runs, have no stable part to compare."""
    if len(set(samples)) == 1:
        return False
    parsed: list[Any] = [_split_into_parts(sample) for sample in samples]
    if len({_type_and_size(sample) for sample in parsed}) > 1:
        return True
    if isinstance(parsed[0], tuple):
        return all(varies_entirely(parts) for parts in zip(*parsed, strict=True))
    if isinstance(parsed[0], Composite):
        return varies_entirely([tuple(value for _, value in sample.fields) for sample in parsed])
    if len(set(parsed)) == 1 or isinstance(parsed[0], int | float):
        return False
    return not (isinstance(parsed[0], bytes) and has_fixed_layout(parsed))


def _fields_match(fields: dict[Value, Value], samples: list[dict[Value, Value]]) -> bool:
    """Return whether the fields of a dict or object match those of the samples.

    Only the names that all samples have are compared. The other names are assumed to be random.
    """
    for name in set(samples[0]).intersection(*samples):
        if name not in fields or not matches_samples(fields[name], [sample[name] for sample in samples]):
            return False
    return True


def _type_and_size(value: Value) -> object:
    """Return the type and length of a value. Values are compared part by part only if these are equal."""
    if isinstance(value, Composite):
        return value.kind, len(value.fields)
    if isinstance(value, tuple):
        return len(value)
    if type(value) is int:
        return float  # Redis and JSON may write 3.0 as 3.
    return type(value)


def _split_into_parts(value: Value) -> Value:
    """Split a response, pickle, JSON or text into parts that can be compared separately."""
    decoded = _decode(value)
    return _split_words(decoded) if isinstance(decoded, str | bytes) else decoded


def _decode(value: Value) -> Value:
    """Decode a response, a pickle or JSON, even if it is compressed. Return other values as they are."""
    if isinstance(value, Response):
        return value.status, value.body
    if isinstance(value, bytes) and value.startswith(_COMPRESSED_STARTS):
        value = _decompress(value)
    if not isinstance(value, str | bytes):
        return value
    try:
        if isinstance(value, bytes) and _PICKLE_START in value[:2]:  # cachelib puts one byte before it.
            return _disassemble_pickle(value[value.index(_PICKLE_START) :])
        return freeze_value(json.loads(value, parse_constant=str, parse_float=_parse_finite_float), depth=20)
    except (ValueError, RecursionError):
        return value


def _decompress(data: bytes) -> bytes:
    """Decompress zlib or gzip data. Return malformed or oversized data as it is."""
    stream = zlib.decompressobj(wbits=zlib.MAX_WBITS | 32)  # This accepts both headers.
    try:
        content = stream.decompress(data, MAX_BYTES)
    except zlib.error:
        return data
    return content if stream.eof else data


def _disassemble_pickle(data: bytes) -> Value:
    """Return the instructions of a pickle, which are not executed. Raises ValueError if it is malformed."""
    parts = []
    for opcode, argument, _position in pickletools.genops(data):
        if opcode.name != "FRAME":  # It has the total length, which depends on the random parts.
            parts.append(opcode.name if argument is None else freeze_value(argument))
    return tuple(parts)


def _split_words(value: str | bytes) -> Value:
    """Return the words of a text. A single word and binary data stay as they are."""
    if isinstance(value, bytes) and is_binary(value):
        return value
    text = value.decode() if isinstance(value, bytes) else value
    words = _WORD.findall(text)
    return tuple(words) if len(words) > 1 else value


def _parse_finite_float(text: str) -> float:
    """Parse a number in JSON. Raises ValueError if it is too large for a float.

    A hexadecimal id such as `12e999` looks like such a number, and all these ids would equal infinity.
    """
    number = float(text)
    if math.isinf(number):
        raise ValueError(text)
    return number


def iter_leaves(value: Value) -> Iterator[Value]:
    """Yield the numbers and words in a value, looking inside responses, JSON, pickles and texts."""
    match _split_into_parts(value):
        case tuple(parts):
            for part in parts:
                yield from iter_leaves(part)
        case Composite(fields=fields):
            yield from iter_leaves(fields)
        case bytes(data):
            yield data.decode(errors="replace")
        case leaf:
            yield leaf


def iter_strings(value: Value) -> Iterator[str]:
    """Yield the strings in a value. Unlike `iter_leaves`, keep texts whole, and skip the names of fields."""
    match _decode(value):
        case tuple(parts):
            for part in parts:
                yield from iter_strings(part)
        case Composite(fields=fields):
            for name, content in fields:
                yield from iter_strings(name if content is None else content)  # A set has only names.
        case bytes(data):
            yield data.decode(errors="replace")
        case str(text):
            yield text
        case number if isinstance(value, str | bytes):  # A string such as b"1234" is also valid JSON.
            yield str(number)


def state_matches_samples(state: KeyState | None, samples: Sequence[KeyState | None]) -> bool:
    """Return whether a key's state equals the samples, ignoring the parts that vary."""
    return matches_samples(_comparable_state(state), [_comparable_state(sample) for sample in samples])


def _comparable_state(state: KeyState | None) -> Value:
    """Return the state of a key as a value that `matches_samples` can compare."""
    if state is None or state.items is None:
        return state
    if state.type == "string":
        return state.has_ttl, state.items  # Its size depends on its random parts.
    items = state.items
    if state.type == "list":  # Overlapping calls may add to a list in any order.
        items = tuple(Counter(element for element, _ in items).items())
    return state.has_ttl, state.size, Composite(state.type, items)
