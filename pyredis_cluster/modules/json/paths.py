"""Parsed paths, and the nodes that they select. A path is a sequence of steps."""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, TypeAlias

from pyredis_cluster.execution.documents import Node
from pyredis_cluster.modules.json.budget import MATCH, Budget
from pyredis_cluster.modules.json.nodes import NUMBERS, are_equal

Location: TypeAlias = tuple[str | int, ...]
"""The names and indexes that lead from the root to a node."""
Match: TypeAlias = tuple[Location, Any]
Step: TypeAlias = Callable[[Location, Node, Budget], list[Match]]
"""Gets a node's location and the node. Returns the matches that follow from the node."""
Condition: TypeAlias = Callable[[Node, Budget], bool]
"""Gets a candidate of a filter."""
Operand: TypeAlias = Callable[[Node, Budget], list[Node]]
"""Like a condition, but returns nodes. Before Redis 8.8, it has a value only if that is exactly one."""

_ORDERINGS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


def members(location: Location, node: Node, budget: Budget | None = None) -> list[Match]:
    """The step `*`."""
    items = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    return [((*location, key), each) for key, each in items]


def descendants(location: Location, node: Node, budget: Budget) -> list[Match]:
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

    def __call__(self, location: Location, node: Node, budget: Budget) -> list[Match]:
        if not isinstance(node, dict):
            return []
        return [((*location, name), node[name]) for name in self.keys if name in node]


@dataclass(slots=True, frozen=True)
class Indexes:
    """The step `[index, ...]`. A negative index counts from the end, and stops at the first element."""

    keys: Sequence[int]

    def __call__(self, location: Location, node: Node, budget: Budget) -> list[Match]:
        if not isinstance(node, list):
            return []
        indexes = [max(0, len(node) + index) if index < 0 else index for index in self.keys]
        return [((*location, index), node[index]) for index in indexes if index < len(node)]


@dataclass(slots=True, frozen=True)
class Range:
    """The step `[start:end:stride]`."""

    part: slice

    def __call__(self, location: Location, node: Node, budget: Budget) -> list[Match]:
        if not isinstance(node, list):
            return []
        return [((*location, index), node[index]) for index in range(len(node))[self.part]]


@dataclass(slots=True, frozen=True)
class Filter:
    """The step `[?condition]`. It tests the members of a node, and with `tests_scalars` a scalar itself."""

    condition: Condition
    tests_scalars: bool

    def __call__(self, location: Location, node: Node, budget: Budget) -> list[Match]:
        candidates = members(location, node)
        if self.tests_scalars and not isinstance(node, (dict, list)):
            candidates = [(location, node)]
        return [match for match in candidates if self.condition(match[1], budget)]


def exists(operand: list[Node], budget: Budget) -> bool:
    """Whether an operand has a value."""
    budget.spend_steps(1)
    return len(operand) == 1


def compares(symbol: str, left: list[Any], right: list[Any], budget: Budget) -> bool:
    """Compare the results of two operands. Without a value or between different types, only `!=` holds."""
    if symbol == "!=":
        return not compares("==", left, right, budget)
    budget.spend_steps(1)
    if len(left) != 1 or len(right) != 1:
        return False
    first, second = left[0], right[0]
    are_numbers = type(first) in NUMBERS and type(second) in NUMBERS
    if not are_numbers and type(first) is not type(second):
        return False
    if symbol == "=~" and isinstance(first, str):
        budget.spend_bytes(len(first) + len(second))
    elif symbol == "==" and isinstance(first, (dict, list)) and len(first) == len(second):
        budget.spend_on([first])
    if symbol == "=~":
        return isinstance(first, str) and bool((pattern := regex(second)) and pattern.search(first))
    if symbol == "==":
        return bool(first == second) if are_numbers else are_equal(first, second)
    if first is None:
        return "=" in symbol
    return not isinstance(first, (dict, list)) and bool(_ORDERINGS[symbol](first, second))


def any_exists(operand: list[Node], budget: Budget) -> bool:
    """Like `exists`, but the operand may have several nodes."""
    return exists(operand[:1], budget)


def any_compares(symbol: str, left: list[Node], right: list[Node], budget: Budget) -> bool:
    """Like `compares`, for any pair of the operands' nodes."""
    if not left or not right:
        return compares(symbol, left, right, budget)
    return any(compares(symbol, [first], [second], budget) for first in left for second in right)


@lru_cache(maxsize=64)
def regex(text: str) -> re.Pattern[str] | None:
    """A compiled regular expression; None if it is invalid."""
    try:
        return re.compile(text)
    except (re.error, OverflowError, RecursionError, Warning):
        return None


def follow(steps: Sequence[Step], start: Node, budget: Budget) -> list[Match]:
    """The matches that `steps` lead to from `start`. Raises TooMuchWorkError."""
    matches: list[Match] = [((), start)]
    for step in steps:
        width = len(step.keys) if isinstance(step, (Names, Indexes)) else 0
        budget.spend_steps(len(matches) * max(width, 1))
        earlier, matches = matches, []
        for location, node in earlier:
            matches += (found := step(location, node, budget))
            if width != 1:  # A single name or index does not add to the number of matches.
                budget.spend_steps(MATCH * len(found))
        if not matches:
            break
    return matches


@dataclass(slots=True, frozen=True)
class Query:
    """A path within a filter or an expression."""

    steps: Sequence[Step]
    is_from_root: bool

    def __call__(self, node: Node, budget: Budget) -> list[Node]:
        start = budget.root if self.is_from_root else node
        return [each for _, each in follow(self.steps, start, budget)]


class Path:
    """A JSONPath, or a legacy path: one without `$`, for which commands reply with one result, not a list.

    `given` is the text of the request, and `text` the JSONPath that it stands for.
    """

    __slots__ = ("_names", "given", "is_legacy", "is_single", "may_overlap", "steps", "text")

    def __init__(self, given: str, text: str, steps: Sequence[Step]) -> None:
        self.given, self.text, self.steps = given, text, steps
        self.is_legacy = given != text
        self.is_single = all(isinstance(step, (Names, Indexes)) and len(step.keys) == 1 for step in steps)
        self.may_overlap = any(
            step is descendants or (isinstance(step, (Names, Indexes)) and len(step.keys) > 1)
            for step in steps
        )
        """Whether a node can be among the matches twice, or also within another match."""
        names = [step.keys[0] for step in steps if isinstance(step, Names)]
        self._names = names if self.is_single and len(names) == len(steps) else None

    def matches(self, root: Node, budget: Budget) -> list[Match]:
        """The selected nodes with their locations. Raises TooMuchWorkError."""
        budget.enter(root)
        return follow(self.steps, root, budget)

    def select(self, root: Node, budget: Budget | None = None) -> list[Node]:
        """The selected nodes, for reading them. Raises TooMuchWorkError.

        A path of names only, as most fields of an index have, takes a shortcut.
        """
        if budget is None and self._names is not None:
            return self._named(root)
        budget = budget or Budget()
        is_new = budget.enter(root)
        if self._names is None:
            nodes = [node for _, node in follow(self.steps, root, budget)]
        else:
            nodes = self._named(root)
        if self.may_overlap or not is_new:
            budget.spend_on(nodes)
        return nodes

    def _named(self, root: Node) -> list[Node]:
        node = root
        for name in self._names or ():
            if not isinstance(node, dict) or name not in node:
                return []
            node = node[name]
        return [node]


class Projection(Path):
    """An expression in place of a path. Its results are computed, so they have no locations."""

    __slots__ = ("_compute",)

    def __init__(self, text: str, compute: Callable[[Node, Budget], list[Node] | None]) -> None:
        super().__init__(text, text, ())
        self.is_single = False
        self._compute = compute

    def select(self, root: Node, budget: Budget | None = None) -> list[Node]:
        budget = budget or Budget()
        budget.enter(root)
        nodes = list(self._compute(root, budget) or ())
        budget.spend_on(nodes)
        return nodes
