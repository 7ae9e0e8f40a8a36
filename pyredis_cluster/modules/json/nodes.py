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


def remove_member(members: dict[str, Node], name: str) -> None:
    """Remove a member. As in the real module, the last member takes its place. O(n)."""
    last = members.popitem()
    if last[0] != name:
        items = [last if item[0] == name else item for item in members.items()]
        members.clear()
        members.update(items)


def merged(target: Node, patch: Node) -> Node:
    """Apply a merge patch (RFC 7396). `target` may be changed; the result shares nothing with `patch`."""
    if not isinstance(patch, dict):
        return copied(patch)
    members = target if isinstance(target, dict) else {}
    for name, each in patch.items():
        if each is not None:
            members[name] = merged(members.get(name), each)
        elif name in members:
            remove_member(members, name)
    return members
