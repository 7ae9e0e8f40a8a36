"""The findings of the cluster check, grouped by rule, and by line or else command and shape of keys."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from pyredis_cluster.deployment.events.request_texts import word_text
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
        self.problem, self.advice = self.problem or rule.problem, self.advice or rule.advice

    @property
    def is_error(self) -> bool:
        """Whether the requests fail on a cluster. Otherwise this is a warning."""
        return RULES[self.rule].is_error

    @property
    def entries(self) -> list[str]:
        """Its lines in a baseline."""
        return [f"{self.rule} {each}" for each in self.functions or [self.subject]]

    @property
    def subject(self) -> str:
        """The command with the first few shapes."""
        return " ".join(filter(None, [self.command, *self.shapes[:_MOST_SHAPES]]))

    def add(self, other: Finding) -> None:
        """Count the requests of another finding as part of this one."""
        if not self.count:
            self.example, self.slots = other.example, other.slots
            self.problem, self.advice, self.source = other.problem, other.advice, other.source
        self.count += other.count
        for name in ("tests", "lines", "functions", "wrappers"):
            setattr(self, name, list(dict.fromkeys(getattr(self, name) + getattr(other, name))))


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
        return iter(sorted(groups, key=lambda each: (order.index(each.rule), -each.count, each.command)))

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
        at_lines: dict[tuple[str, ...], Finding] = {}
        for finding in self:
            # One line may send several commands that a service refuses, each with its own remedy.
            places = [(finding.rule, finding.source and finding.command, line) for line in finding.lines]
            first = next((at_lines[place] for place in places if place in at_lines), finding)
            if not places:  # Its line was missed, and is most likely that of the same command.
                alike = (
                    each
                    for each in at_lines.values()
                    if (each.rule, each.command) == (finding.rule, finding.command)
                )
                first = next(alike, finding)
            if first is finding:
                joined.append(finding)
            else:
                first.add(finding)
                first.shapes = list(dict.fromkeys(first.shapes + finding.shapes))
            at_lines = dict.fromkeys(places, first) | at_lines
        return joined
