"""Operations on nodes where Python's own differ: there `True == 1`, and a deletion keeps the order."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.execution.documents import Node

TYPE_NAMES: Final[dict[type, str]] = {
    dict: "object",
    list: "array",
    str: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
    type(None): "null",
}
NUMBERS: Final = (int, float)
_STATIC_INTEGERS: Final = range(-128, 384)
_SHORT_INTEGERS: Final = range(-(1 << 23), 1 << 23)


def copied(node: Node) -> Node:
    """An independent copy. O(n)."""
    if isinstance(node, dict):
        return {name: copied(each) for name, each in node.items()}
    return [copied(each) for each in node] if isinstance(node, list) else node


def are_equal(left: Node, right: Node) -> bool:
    """Whether two nodes have the same types and values. 1 and 1.0 differ; the order of members is ignored."""
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(are_equal(left[name], right[name]) for name in left)
    if isinstance(left, list) and isinstance(right, list):
        return len(left) == len(right) and all(map(are_equal, left, right))
    return type(left) is type(right) and left == right


def size_of(node: Node) -> int:
    """The bytes that the real module needs for a node that it has just parsed. O(n)."""
    if isinstance(node, str):
        return 8 + len(node.encode())
    if isinstance(node, float):
        return 24
    if isinstance(node, int):
        return 8 if node in _STATIC_INTEGERS else 12 if node in _SHORT_INTEGERS else 24
    if node is None:
        return 8
    if isinstance(node, list):
        return frame_size(node) + sum(map(size_of, node))
    return frame_size(node) + sum(len(name.encode()) + size_of(each) for name, each in node.items())


def frame_size(node: list[Node] | dict[str, Node]) -> int:
    """The bytes of an array or object without its members."""
    capacity = max(4, 1 << (len(node) - 1).bit_length())
    return 24 + (8 if isinstance(node, list) else 24) * capacity if node else 8
