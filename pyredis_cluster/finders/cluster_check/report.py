"""The report of the cluster check, for people and for programs."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.finders.cluster_check.findings import Finding
from pyredis_cluster.finders.cluster_check.rules import RULES

_MOST_LISTED: Final = 3
_NOTHING_SEEN: Final = (
    "Nothing was checked: no client sent a request with a key to a server of pyredis-cluster."
)


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a cluster check. `str` makes a text of it.

    `requests` is the number of checked requests that had keys or broke a rule, and `allowed` the number of
    violations that an allow-list has accepted.
    """

    findings: list[Finding]
    requests: int
    allowed: int

    @property
    def errors(self) -> list[Finding]:
        """The findings whose requests fail on a cluster."""
        return [finding for finding in self.findings if finding.is_error]

    @property
    def warnings(self) -> list[Finding]:
        """The findings whose requests may mislead on a cluster."""
        return [finding for finding in self.findings if not finding.is_error]

    def json(self) -> str:
        """The report as a JSON object with `errors`, `warnings`, `requests` and `allowed`."""
        lists = {"errors": self.errors, "warnings": self.warnings}
        described = {name: list(map(_described, findings)) for name, findings in lists.items()}
        return json.dumps({**described, "requests": self.requests, "allowed": self.allowed}, indent=2) + "\n"

    def write_json(self, path: Path) -> None:
        """Write `json()` to a file, and create its folder. Raises OSError."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.json(), "utf-8")

    def __str__(self) -> str:
        if not self.requests:
            return _NOTHING_SEEN
        summary = (
            f"{counted(len(self.errors), 'error')} and {counted(len(self.warnings), 'warning')} "
            f"in {counted(self.requests, 'request')}{f'; {self.allowed} allowed' if self.allowed else ''}."
        )
        return "\n\n".join([*("\n".join(_lines(finding)) for finding in self.findings), summary])


def _described(finding: Finding) -> dict[str, object]:
    rule = RULES[finding.rule]
    return {**asdict(finding), "problem": rule.problem, "advice": rule.advice}


def _lines(finding: Finding) -> Iterator[str]:
    rule = RULES[finding.rule]
    subject = " ".join(filter(None, [finding.command, *finding.shapes]))
    severity = "error" if rule.is_error else "warning"
    yield f"{severity} {rule.name}: {subject} ({counted(finding.count, 'time')})"
    yield f"  It {rule.problem}."
    rows = {
        "example": finding.example,
        "keys": ", ".join(f"{key} (slot {slot})" for key, slot in finding.slots.items()),
        "line": _some(finding.lines),
        "test": _some(finding.tests),
        "mend": rule.advice,
    }
    yield from (f"  {name + ':':8} {text}" for name, text in rows.items() if text)


def _some(texts: Sequence[str]) -> str:
    more = f" and {len(texts) - _MOST_LISTED} more" if len(texts) > _MOST_LISTED else ""
    return ", ".join(texts[:_MOST_LISTED]) + more
