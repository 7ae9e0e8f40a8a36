"""Collects the violations of the cluster check into findings.

Violations of one rule form one finding if they come from the same line of code, or have the same command and
key patterns. Until the report, the requests of each function are kept apart, so that a baseline can hide some
of a finding's functions together with their examples.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.cluster_check.rules import PIPELINED_COMMAND, RULES
from pyredis_cluster.protocol.slots import key_slot

_MAX_SHAPES: Final = 4
_MAX_GROUPS: Final = 1000
"""Once there are this many findings, all new key patterns share one finding for each rule and command."""


@dataclass(slots=True)
class Finding:
    """The requests that break one rule with the same command and the same key patterns.

    `rule` is the name of the rule, `shapes` are the key patterns, such as `cart:*`, and `count` is the number
    of requests. `example` is the first request, and `slots` maps some of its keys to their slots.

    `tests` has the ids of the tests that sent the requests. `lines` has the locations in the user's code,
    such as `shop.py:31`, and `functions` the functions that contain them. `wrappers` are the user's functions
    that pass on every command, such as a custom `execute_command`.

    `problem` and `advice` explain the finding. For the rule of a managed service, `source` names the document
    that states it.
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
        self.problem = self.problem or rule.problem
        self.advice = self.advice or rule.advice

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
        """The command and its first few key patterns, such as `RENAME cart:* order:*`."""
        return " ".join(filter(None, [self.command, *self.shapes[:_MAX_SHAPES]]))

    def add(self, other: Finding) -> None:
        """Merge another finding into this one. If this one is still empty, it takes the other's example."""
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


def add_caller(finding: Finding, caller: Caller, test: str) -> None:
    """Add the test, line, function and wrapper that have sent a request to its finding, if they are known."""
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
    """A collection with one `Finding` for each combination of rule, command, key patterns and function."""

    def __init__(self) -> None:
        self._groups: dict[tuple[str, ...], dict[str, Finding]] = {}
        """By rule, command and key patterns, and then by function."""

    def __iter__(self) -> Iterator[Finding]:
        return iter([finding for group in list(self._groups.values()) for finding in list(group.values())])

    def limit_shapes(self, rule: str, command: str, shapes: list[str]) -> list[str]:
        """Return the key patterns under which to count a request: `shapes`, or `*` if there are too many."""
        if (rule, command, *shapes) in self._groups or len(self._groups) < _MAX_GROUPS:
            return shapes
        return ["*"]

    def group(self, rule: str, command: str, shapes: list[str], function: str) -> Finding:
        """Return the finding with these properties. Create it if it is new. `function` may be empty."""
        shapes = self.limit_shapes(rule, command, shapes)
        by_function = self._groups.setdefault((rule, command, *shapes), {})
        if function not in by_function:
            by_function[function] = Finding(rule, command, shapes)
        return by_function[function]

    def merge(self, others: Iterable[Finding]) -> None:
        """Add findings that were collected separately. Each has at most one function."""
        for other in others:
            function = other.functions[0] if other.functions else ""
            self.group(other.rule, other.command, other.shapes, function).add(other)


def combine(parts: Iterable[Finding]) -> list[Finding]:
    """Merge the findings of single functions into those of the report, without changing them.

    Errors come first, and within a rule the most frequent findings.
    """
    by_subject: dict[tuple[str, ...], Finding] = {}
    for part in parts:
        empty = Finding(part.rule, part.command, part.shapes)
        by_subject.setdefault((part.rule, part.command, *part.shapes), empty).add(part)
    rule_names = list(RULES)
    findings = list(by_subject.values())
    findings.sort(key=lambda finding: (rule_names.index(finding.rule), -finding.count, finding.command))
    return _join_by_line(findings)


def _join_by_line(findings: list[Finding]) -> list[Finding]:
    """Merge the findings of one rule at one line into the first of them."""
    joined: list[Finding] = []
    findings_by_line: dict[_LineKey, Finding] = {}
    for finding in findings:
        target = _finding_to_join(finding, findings_by_line)
        if target is None:
            target = finding
            joined.append(finding)
        else:
            target.add(finding)
            target.shapes = _distinct(target.shapes + finding.shapes)
        # Put the latest lines first for `_finding_to_join`. A line that has a finding keeps it.
        findings_by_line = dict.fromkeys(_line_keys(finding), target) | findings_by_line
    return joined


class _LineKey(NamedTuple):
    """A rule at one line of code. Findings that share one are reported together."""

    rule: str
    command: str
    line: str


def _line_keys(finding: Finding) -> list[_LineKey]:
    """Return a grouping key for each line of a finding: the rule and the line.

    For a rule of a managed service or about pipelines, the key also has the command.
    """
    # One line may send several commands that are refused, each with its own fix.
    command = finding.command if finding.source or finding.rule == PIPELINED_COMMAND.name else ""
    return [_LineKey(finding.rule, command, line) for line in finding.lines]


def _finding_to_join(finding: Finding, findings_by_line: dict[_LineKey, Finding]) -> Finding | None:
    """Return the earlier finding into which to merge this one, or None.

    The earlier finding must have the same rule and line. If this finding has no line, the same rule and
    command are enough.
    """
    for line_key in _line_keys(finding):
        if line_key in findings_by_line:
            return findings_by_line[line_key]
    if not finding.lines:  # Its line was not found. Most likely, it is where the same command was seen.
        for earlier in findings_by_line.values():
            if earlier.rule == finding.rule and earlier.command == finding.command:
                return earlier
    return None
