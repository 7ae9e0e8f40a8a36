"""The report of the cluster check, as text and as JSON."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.cluster_check.findings import Finding, combine

_MAX_LISTED: Final = 3
_NOTHING_CHECKED: Final = (
    "Nothing was checked: no client sent a request with a key to a server of pyredis-cluster. "
    "Do the tests use a mock, another Redis on a fixed port, or a cache of results such as that of `go test`?"
)


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a cluster check. `str(report)` formats it as text.

    `requests` is the number of checked requests that had keys or broke a rule, and `allowed` the number of
    violations that an allow-list has accepted. `known` is the number of findings that a baseline hides,
    wholly or in part.
    """

    findings: list[Finding]
    requests: int
    allowed: int
    known: int = 0
    _parts: Sequence[Finding] = field(default=(), repr=False)
    """The findings of single functions, which `findings` combines."""

    @classmethod
    def from_parts(cls, parts: Sequence[Finding], requests: int, allowed: int) -> Report:
        """Build a report from the findings of single functions."""
        return cls(combine(parts), requests, allowed, _parts=parts)

    def without_known(self, baseline: Baseline) -> Report:
        """Return the report without the requests that the baseline covers.

        A finding of several functions keeps only the example, count, lines and tests of its new functions.
        """
        new_entries = {entry for entry in self.entries if not baseline.has(entry)}
        parts = [part for part in self._parts if not part.functions or new_entries.issuperset(part.entries)]
        # Requests without a call site have no entry of their own if they were added to a function's finding.
        findings = [finding for finding in combine(parts) if new_entries.intersection(finding.entries)]
        known = [finding for finding in self.findings if not new_entries.issuperset(finding.entries)]
        return replace(self, findings=findings, known=len(known), _parts=parts)

    @property
    def entries(self) -> list[str]:
        """The lines that would list all findings of this report in a baseline."""
        return [entry for finding in self.findings for entry in finding.entries]

    @property
    def has_failed(self) -> bool:
        """Whether there are errors, or nothing was checked."""
        return bool(self.errors) or not self.requests

    @property
    def errors(self) -> list[Finding]:
        """The findings whose requests fail on a cluster."""
        return [finding for finding in self.findings if finding.is_error]

    @property
    def warnings(self) -> list[Finding]:
        """The findings whose requests work on a cluster, but may not do what the application expects."""
        return [finding for finding in self.findings if not finding.is_error]

    def failures(self) -> dict[str, str]:
        """Return the reasons why the check has failed, as a mapping from title to full text."""
        if not self.requests:
            return {"nothing was checked": _NOTHING_CHECKED}
        return {_format_heading(finding): _format_finding(finding) for finding in self.errors}

    def json(self) -> str:
        """Return the report as a JSON object with `errors`, `warnings`, `requests`, `allowed` and `known`."""
        content = {
            "errors": [asdict(finding) for finding in self.errors],
            "warnings": [asdict(finding) for finding in self.warnings],
            "requests": self.requests,
            "allowed": self.allowed,
            "known": self.known,
        }
        return json.dumps(content, indent=2) + "\n"

    def write_json(self, path: Path) -> None:
        """Write `json()` to a file, and create its folder. Raises OSError."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.json(), "utf-8")

    def __str__(self) -> str:
        if not self.requests:
            return _NOTHING_CHECKED
        summary = f"{counted(len(self.errors), 'error')} and {counted(len(self.warnings), 'warning')}"
        summary += f" in {counted(self.requests, 'request')}"
        if self.allowed:
            summary += f"; {self.allowed} allowed"
        if self.known:
            summary += f"; {self.known} in the baseline"
        paragraphs = [_format_finding(finding) for finding in self.findings]
        return "\n\n".join([*paragraphs, f"{summary}."])


def _format_heading(finding: Finding) -> str:
    severity = "error" if finding.is_error else "warning"
    return f"{severity} {finding.rule}: {finding.subject} ({counted(finding.count, 'time')})"


def _format_finding(finding: Finding) -> str:
    """Format a finding as its heading, its problem, and a labelled row for each detail."""
    rows = {
        "example": finding.example,
        "keys": ", ".join(f"{key} (slot {slot})" for key, slot in finding.slots.items()),
        "line": _format_first_few(finding.lines),
        "test": _format_first_few(finding.tests),
        "fix": finding.advice,
        "source": finding.source,
    }
    lines = [f"  {label + ':':8} {text}" for label, text in rows.items() if text]
    return "\n".join([_format_heading(finding), f"  It {finding.problem}.", *lines])


def _format_first_few(texts: Sequence[str]) -> str:
    """Join the first few texts, and append the number of the others."""
    more = f" and {len(texts) - _MAX_LISTED} more" if len(texts) > _MAX_LISTED else ""
    return ", ".join(texts[:_MAX_LISTED]) + more
