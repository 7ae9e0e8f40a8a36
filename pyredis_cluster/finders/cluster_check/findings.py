"""The findings of the cluster check, grouped by rule, and by line or else command and shape of keys."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.protocol.slots import key_slot

_MAX_SHAPES: Final = 4
_MAX_GROUPS: Final = 1000
"""From this many groups on, further shapes of keys share one group for each rule and command."""


@dataclass(slots=True)
class Finding:
    """The requests that break one rule with the same command and keys of the same shapes.

    `rule` is the name of the rule, `shapes` are patterns such as `cart:*`, and `count` is the number of
    requests. `example` is the first of them, and `slots` maps some of its keys to their slots. `tests` has
    the ids of the tests that sent them, and `lines` the locations in the user's code, such as `shop.py:31`,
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
        """The lines that list this finding in a baseline."""
        if not self.functions:
            return [f"{self.rule} {self.subject}"]
        return [f"{self.rule} {function}" for function in self.functions]

    @property
    def subject(self) -> str:
        """The command with the first few shapes."""
        return " ".join(filter(None, [self.command, *self.shapes[:_MAX_SHAPES]]))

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
    """Map the text of each key to its slot."""
    return {word_text(key): key_slot(key) for key in keys}


class Findings:
    """A collection with one `Finding` for each rule, command and list of shapes."""

    def __init__(self) -> None:
        self._groups: dict[tuple[str, ...], Finding] = {}

    def __iter__(self) -> Iterator[Finding]:
        """Iterate over the findings: errors first, and within a rule the most frequent first."""
        order = list(RULES)
        groups = list(self._groups.values())
        return iter(
            sorted(groups, key=lambda finding: (order.index(finding.rule), -finding.count, finding.command))
        )

    def group(self, rule: str, command: str, shapes: list[str]) -> Finding:
        """Return the finding for this rule, command and key shapes. Create it if it is new."""
        if finding := self._groups.get((rule, command, *shapes)):
            return finding
        if len(self._groups) >= _MAX_GROUPS:
            shapes = ["*"]
        return self._groups.setdefault((rule, command, *shapes), Finding(rule, command, shapes))

    def merge(self, others: Iterable[Finding]) -> None:
        """Add findings that were collected separately."""
        for other in others:
            self.group(other.rule, other.command, other.shapes).add(other)

    def join_by_line(self) -> list[Finding]:
        """Merge the findings that share a rule and a line, in place, and return them in order."""
        joined: list[Finding] = []
        by_key: dict[_LineKey, Finding] = {}
        for finding in self:
            target = _finding_to_join(finding, by_key)
            if target is None:
                target = finding
                joined.append(finding)
            else:
                target.add(finding)
                target.shapes = _distinct(target.shapes + finding.shapes)
            # The latest keys come first, but a known key keeps its finding.
            by_key = dict.fromkeys(_line_keys(finding), target) | by_key
        return joined


class _LineKey(NamedTuple):
    """A rule at one line of code. Findings that share one are reported together."""

    rule: str
    command: str
    line: str


def _line_keys(finding: Finding) -> list[_LineKey]:
    """Return a grouping key for each line of a finding: the rule and the line.

    For a rule of a managed service, the key also has the command.
    """
    # One line may send several commands that a service refuses, each with its own fix.
    command = finding.command if finding.source else ""
    return [_LineKey(finding.rule, command, line) for line in finding.lines]


def _finding_to_join(finding: Finding, by_key: dict[_LineKey, Finding]) -> Finding | None:
    """Return the earlier finding into which to merge this one, or None.

    It has the same rule and line. A finding without a line joins one with the same rule and command.
    """
    for location in _line_keys(finding):
        if location in by_key:
            return by_key[location]
    if not finding.lines:  # Its line was missed, and is most likely that of the same command.
        for earlier in by_key.values():
            if earlier.rule == finding.rule and earlier.command == finding.command:
                return earlier
    return None
