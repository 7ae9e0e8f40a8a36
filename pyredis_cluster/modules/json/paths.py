"""Parsed paths, and the nodes that they select. A path is a sequence of steps."""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import islice
from typing import Any, Final, TypeAlias

from pyredis_cluster.execution.documents import Node
from pyredis_cluster.modules.json.nodes import NUMBERS, are_equal
from pyredis_cluster.protocol.errors import CommandError

Location: TypeAlias = tuple[str | int, ...]
"""The names and indexes that lead from the root to a node."""
Match: TypeAlias = tuple[Location, Any]
Step: TypeAlias = Callable[[Location, Node, Node], Iterable[Match]]
"""Gets a node's location, the node and the root. Returns the matches that follow from the node."""
Condition: TypeAlias = Callable[[Node, Node], bool]
"""Gets a candidate of a filter and the root."""
Operand: TypeAlias = Callable[[Node, Node], list[Node]]
"""Like a condition, but returns nodes. It has a value only if that is exactly one."""

MAX_MATCHES: Final = 1_000_000
"""Steps such as `[0,0]` multiply the matches, so without a limit a short path could exhaust the memory."""

_ORDERINGS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


class TooManyMatchesError(CommandError, ValueError):
    """An error reply for commands, and a ValueError for other modules."""


def members(location: Location, node: Node, root: Node = None) -> list[Match]:
    """The step `*`."""
    items = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    return [((*location, key), each) for key, each in items]


def descendants(location: Location, node: Node, root: Node) -> list[Match]:
    """The step `..`: the node and all below it, each before its members."""
    found, pending = [], [(location, node)]
    while pending:
        found.append(pending.pop())
        pending += reversed(members(*found[-1]))
    return found


@dataclass(slots=True, frozen=True)
class Names:
    """The steps `.name` and `["name", ...]`."""

    keys: Sequence[str]

    def __call__(self, location: Location, node: Node, root: Node) -> list[Match]:
        if not isinstance(node, dict):
            return []
        return [((*location, name), node[name]) for name in self.keys if name in node]


@dataclass(slots=True, frozen=True)
class Indexes:
    """The step `[index, ...]`. A negative index counts from the end, and stops at the first element."""

    keys: Sequence[int]

    def __call__(self, location: Location, node: Node, root: Node) -> list[Match]:
        if not isinstance(node, list):
            return []
        indexes = [max(0, len(node) + index) if index < 0 else index for index in self.keys]
        return [((*location, index), node[index]) for index in indexes if index < len(node)]


@dataclass(slots=True, frozen=True)
class Range:
    """The step `[start:end:stride]`."""

    part: slice

    def __call__(self, location: Location, node: Node, root: Node) -> list[Match]:
        return members(location, node)[self.part] if isinstance(node, list) else []


@dataclass(slots=True, frozen=True)
class Filter:
    """The step `[?condition]`. It tests the members of an array or object, and any other node itself."""

    condition: Condition

    def __call__(self, location: Location, node: Node, root: Node) -> list[Match]:
        candidates = members(location, node) if isinstance(node, (dict, list)) else [(location, node)]
        return [match for match in candidates if self.condition(match[1], root)]


def compares(symbol: str, left: list[Any], right: list[Any]) -> bool:
    """Compare the results of two operands. Without a value or between different types, only `!=` holds."""
    if symbol == "!=":
        return not compares("==", left, right)
    if len(left) != 1 or len(right) != 1:
        return False
    first, second = left[0], right[0]
    are_numbers = type(first) in NUMBERS and type(second) in NUMBERS
    if not are_numbers and type(first) is not type(second):
        return False
    if symbol == "=~":
        return isinstance(first, str) and bool((pattern := _pattern(second)) and pattern.search(first))
    if symbol == "==":
        return bool(first == second) if are_numbers else are_equal(first, second)
    if first is None:
        return "=" in symbol
    return not isinstance(first, (dict, list)) and bool(_ORDERINGS[symbol](first, second))


@lru_cache(maxsize=64)
def _pattern(text: str) -> re.Pattern[str] | None:
    try:
        return re.compile(text)
    except (re.error, OverflowError, RecursionError, Warning):
        return None


def follow(steps: Sequence[Step], start: Node, root: Node) -> list[Match]:
    """The matches that `steps` lead to from `start`. Raises TooManyMatchesError."""
    matches: list[Match] = [((), start)]
    for step in steps:
        found = (match for location, node in matches for match in step(location, node, root))
        matches = list(islice(found, MAX_MATCHES + 1))
        if len(matches) > MAX_MATCHES:
            raise TooManyMatchesError(f"ERR a step of the path has more than {MAX_MATCHES} matches")
    return matches


class Path:
    """A JSONPath, or a legacy path: one without `$`, for which commands reply with one result, not a list.

    `given` is the text of the request, and `text` the JSONPath that it stands for.
    """

    __slots__ = ("_names", "given", "is_legacy", "is_single", "steps", "text")

    def __init__(self, given: str, text: str, steps: Sequence[Step]) -> None:
        self.given, self.text, self.steps = given, text, steps
        self.is_legacy = given != text
        self.is_single = all(isinstance(step, (Names, Indexes)) and len(step.keys) == 1 for step in steps)
        names = [step.keys[0] for step in steps if isinstance(step, Names)]
        self._names = names if self.is_single and len(names) == len(steps) else None

    def matches(self, root: Node) -> list[Match]:
        """The selected nodes with their locations."""
        return follow(self.steps, root, root)

    def select(self, root: Node) -> list[Node]:
        """The selected nodes. A path of names only, as most fields of an index have, takes a shortcut."""
        if self._names is None:
            return [node for _, node in self.matches(root)]
        node = root
        for name in self._names:
            if not isinstance(node, dict) or name not in node:
                return []
            node = node[name]
        return [node]
