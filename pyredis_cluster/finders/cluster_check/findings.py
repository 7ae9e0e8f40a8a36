"""The findings of the cluster check, grouped by rule, and by line or else command and shape of keys."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.protocol.slots import key_slot

_MOST_SHAPES: Final = 4
_MOST_GROUPS: Final = 1000
"""From this many groups on, further shapes of keys share one group for each rule and command."""


@dataclass(slots=True)
class Finding:
    """The requests that break one rule with the same command and keys of the same shapes.

    `rule` is the name of the rule, `shapes` are patterns such as `cart:*`, and `count` is the number of
    requests. `example` is the first of them, and `slots` maps some of its keys to their slots. `tests` has
    the ids of the tests that sent them, and `lines` the places in the user's code, such as `shop.py:31`,
    which are in `functions`. `problem` and `advice` explain it. `source` is that of a profile's rule.
    `wrappers` are the user's functions, such as an `execute_command`, that the requests passed through.
    """

    rule: str
    command: str
    shapes: list[str]
    count: int = 0
    example: str = ""
    slots: dict[str, int] = field(default_factory=dict)
    tests: list[str] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)
    functions: list[str] = field(default_factory=list)
    problem: str = ""
    advice: str = ""
    source: str = ""
    wrappers: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        rule = RULES[self.rule]
        if not self.problem:
            self.problem = rule.problem
        if not self.advice:
            self.advice = rule.advice

    @property
    def is_error(self) -> bool:
        """Whether the requests fail on a cluster. Otherwise this is a warning."""
        return RULES[self.rule].is_error

    @property
    def entries(self) -> list[str]:
        """Its lines in a baseline."""
        if not self.functions:
            return [f"{self.rule} {self.subject}"]
        return [f"{self.rule} {function}" for function in self.functions]

    @property
    def subject(self) -> str:
        """The command with the first few shapes."""
        return " ".join(filter(None, [self.command, *self.shapes[:_MOST_SHAPES]]))

    def add(self, other: Finding) -> None:
        """Count the requests of another finding as part of this one."""
        if not self.count:
            self.example = other.example
            self.slots = other.slots
            self.problem = other.problem
            self.advice = other.advice
            self.source = other.source
        self.count += other.count
        self.tests = _distinct(self.tests + other.tests)
        self.lines = _distinct(self.lines + other.lines)
        self.functions = _distinct(self.functions + other.functions)
        self.wrappers = _distinct(self.wrappers + other.wrappers)


def note_caller(finding: Finding, caller: Caller, test: str) -> None:
    """Add the code and the test that have sent a request to its finding, as far as they are known."""
    _append_if_new(finding.tests, test)
    _append_if_new(finding.lines, caller.line)
    _append_if_new(finding.functions, caller.function)
    _append_if_new(finding.wrappers, caller.wrapper)


def _append_if_new(names: list[str], name: str) -> None:
    if name and name not in names:
        names.append(name)


def _distinct(names: list[str]) -> list[str]:
    return list(dict.fromkeys(names))


def slots_by_key(keys: Sequence[bytes]) -> dict[str, int]:
    """The value of `Finding.slots` for these keys."""
    return {word_text(key): key_slot(key) for key in keys}


class Findings:
    """A collection with one `Finding` for each rule, command and list of shapes."""

    def __init__(self) -> None:
        self._groups: dict[tuple[str, ...], Finding] = {}

    def __iter__(self) -> Iterator[Finding]:
        """Errors come first, and within a rule the most frequent findings."""
        order = list(RULES)
        groups = list(self._groups.values())
        return iter(
            sorted(groups, key=lambda finding: (order.index(finding.rule), -finding.count, finding.command))
        )

    def group(self, rule: str, command: str, shapes: list[str]) -> Finding:
        """The finding for such requests. A new one has the count 0."""
        if finding := self._groups.get((rule, command, *shapes)):
            return finding
        if len(self._groups) >= _MOST_GROUPS:
            shapes = ["*"]
        return self._groups.setdefault((rule, command, *shapes), Finding(rule, command, shapes))

    def merge(self, others: Iterable[Finding]) -> None:
        """Add findings that were collected separately."""
        for other in others:
            self.group(other.rule, other.command, other.shapes).add(other)

    def by_line(self) -> list[Finding]:
        """The findings in their order, with those of one rule and one line joined. This changes them."""
        joined: list[Finding] = []
        by_place: dict[_Place, Finding] = {}
        for finding in self:
            target = _finding_to_join(finding, by_place)
            if target is None:
                target = finding
                joined.append(finding)
            else:
                target.add(finding)
                target.shapes = _distinct(target.shapes + finding.shapes)
            # The latest places come first, but a known place keeps its finding.
            by_place = dict.fromkeys(_places_of(finding), target) | by_place
        return joined


class _Place(NamedTuple):
    """Findings that share a place are reported as one."""

    rule: str
    command: str
    line: str


def _places_of(finding: Finding) -> list[_Place]:
    """A place for each line of a finding. The command matters only for the rules of a profile."""
    # One line may send several commands that a service refuses, each with its own fix.
    command = finding.command if finding.source else ""
    return [_Place(finding.rule, command, line) for line in finding.lines]


def _finding_to_join(finding: Finding, by_place: dict[_Place, Finding]) -> Finding | None:
    """The earlier finding that shares a place with this one, if there is any."""
    for place in _places_of(finding):
        if place in by_place:
            return by_place[place]
    if not finding.lines:  # Its line was missed, and is most likely that of the same command.
        for earlier in by_place.values():
            if earlier.rule == finding.rule and earlier.command == finding.command:
                return earlier
    return None
