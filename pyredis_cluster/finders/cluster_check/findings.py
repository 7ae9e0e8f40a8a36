"""The findings of the cluster check, grouped by rule, command and shape of keys."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.protocol.slots import key_slot

_MOST_GROUPS: Final = 1000
"""From this many groups on, further shapes of keys share one group for each rule and command."""


@dataclass(slots=True)
class Finding:
    """The requests that break one rule with the same command and keys of the same shapes.

    `rule` is the name of the rule, `shapes` are patterns such as `cart:*`, and `count` is the number of
    requests. `example` is the first of them, and `slots` maps some of its keys to their slots. `tests` has
    the ids of the tests that sent them, and `lines` the places in the user's code, such as `shop.py:31`.
    """

    rule: str
    command: str
    shapes: list[str]
    count: int = 0
    example: str = ""
    slots: dict[str, int] = field(default_factory=dict)
    tests: list[str] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)

    @property
    def is_error(self) -> bool:
        """Whether the requests fail on a cluster. Otherwise this is a warning."""
        return RULES[self.rule].is_error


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
            finding = self.group(other.rule, other.command, other.shapes)
            if not finding.count:
                finding.example, finding.slots = other.example, other.slots
            finding.count += other.count
            finding.tests = list(dict.fromkeys(finding.tests + other.tests))
            finding.lines = list(dict.fromkeys(finding.lines + other.lines))
