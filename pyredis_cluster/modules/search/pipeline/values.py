"""The values in rows: their conversions, their order, and their texts."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from pyredis_cluster.protocol.numbers import float_of_any_size
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.documents import Documents, Node


class Several(NamedTuple):
    """All that a JSON path has selected, from dialect 3 on. Steps use `first`, and replies have `shown`."""

    first: Value
    shown: bytes | list[Node]


Value: TypeAlias = "bytes | float | list[Value] | Several | None"
Row: TypeAlias = "dict[bytes, Value]"

_LARGEST_WHOLE = 2.0**63


def value_of_node(node: bytes | Node, reader: Documents | None) -> Value:
    """The value of a hash field or of a part of a JSON document. Arrays and objects become their text."""
    if node is None or isinstance(node, bytes):
        return node
    if isinstance(node, str):
        return node.encode("utf-8", "surrogatepass")
    if isinstance(node, int | float):
        return float(node)
    assert reader is not None
    return reader.text_of(node)


def plain(value: Value) -> bytes | float | list[Value] | None:
    """The value that a step works with."""
    return plain(value.first) if isinstance(value, Several) else value


def number_of(value: Value) -> float | None:
    """The number that a value is or contains, or None."""
    value = plain(value)
    return (
        value if isinstance(value, float) else float_of_any_size(value) if isinstance(value, bytes) else None
    )


def text_of(value: Value) -> bytes:
    """A value as text. Numbers have twelve digits at most, unless they are whole."""
    value = plain(value)
    if isinstance(value, float):
        return b"%d" % value if value.is_integer() and abs(value) < _LARGEST_WHOLE else b"%.12g" % value
    return value if isinstance(value, bytes) else b""


def is_true(value: Value) -> bool:
    """Whether a value passes a filter."""
    return bool(plain(value))


def compare(first: Value, second: Value) -> int:
    """Below, equal to or above 0, as `first` is to `second`.

    Null is below everything. A text is compared with a number as a number if it is one.
    """
    first, second = plain(first), plain(second)
    if first is None or second is None:
        return (first is not None) - (second is not None)
    if isinstance(first, list) and isinstance(second, list):
        return compare(first[0], second[0]) if first and second else len(first) - len(second)
    if isinstance(first, float) or isinstance(second, float):
        left, right = number_of(first), number_of(second)
        if left is not None and right is not None:
            return (left > right) - (left < right)
    texts = text_of(first), text_of(second)
    return (texts[0] > texts[1]) - (texts[0] < texts[1])


def identity_of(value: Value) -> object:
    """A hashable object that is equal for equal values."""
    value = plain(value)
    return tuple(map(identity_of, value)) if isinstance(value, list) else value


def reply_of(value: Value) -> Reply:
    """A value as it is sent."""
    if isinstance(value, Several):
        return value.shown if isinstance(value.shown, bytes) else _expanded(value.shown)
    if isinstance(value, list):
        return list(map(reply_of, value))
    return None if value is None else text_of(value)


def _expanded(node: Node) -> Reply:
    if isinstance(node, dict):
        return {name: _expanded(each) for name, each in node.items()}
    if isinstance(node, list):
        return list(map(_expanded, node))
    return int(node) if isinstance(node, float) and node.is_integer() and abs(node) < _LARGEST_WHOLE else node
