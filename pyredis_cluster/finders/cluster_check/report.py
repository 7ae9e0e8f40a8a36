"""The report of the cluster check, for people and for programs."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.cluster_check.findings import Finding

_MOST_LISTED: Final = 3
_NOTHING_SEEN: Final = (
    "Nothing was checked: no client sent a request with a key to a server of pyredis-cluster. "
    "Do the tests use a mock, another Redis on a fixed port, or a cache of results such as that of `go test`?"
)


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a cluster check. `str` makes a text of it.

    `requests` is the number of checked requests that had keys or broke a rule, and `allowed` the number of
    violations that an allow-list has accepted. `known` is the number of findings that a baseline hides.
    """

    findings: list[Finding]
    requests: int
    allowed: int
    known: int = 0

    def beside(self, baseline: Baseline) -> Report:
        """The report without the findings of the baseline."""
        new = [finding for finding in self.findings if not _is_known(finding, baseline)]
        return replace(self, findings=new, known=len(self.findings) - len(new))

    @property
    def entries(self) -> list[str]:
        """The lines of a baseline for all findings."""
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
        """The findings whose requests may mislead on a cluster."""
        return [finding for finding in self.findings if not finding.is_error]

    def failures(self) -> dict[str, str]:
        """The title and text of each reason for `has_failed`."""
        blocks = [list(_lines(finding)) for finding in self.errors]
        return (
            {lines[0]: "\n".join(lines) for lines in blocks}
            if self.requests
            else {"nothing was checked": str(self)}
        )

    def json(self) -> str:
        """The report as a JSON object with `errors`, `warnings`, `requests`, `allowed` and `known`."""
        lists = {"errors": self.errors, "warnings": self.warnings}
        described = {name: list(map(asdict, findings)) for name, findings in lists.items()}
        counts = {"requests": self.requests, "allowed": self.allowed, "known": self.known}
        return json.dumps(described | counts, indent=2) + "\n"

    def write_json(self, path: Path) -> None:
        """Write `json()` to a file, and create its folder. Raises OSError."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.json(), "utf-8")

    def __str__(self) -> str:
        if not self.requests:
            return _NOTHING_SEEN
        summary = (
            f"{counted(len(self.errors), 'error')} and {counted(len(self.warnings), 'warning')} "
            f"in {counted(self.requests, 'request')}{f'; {self.allowed} allowed' if self.allowed else ''}"
            f"{f'; {self.known} in the baseline' if self.known else ''}."
        )
        return "\n\n".join([*("\n".join(_lines(finding)) for finding in self.findings), summary])


def _lines(finding: Finding) -> Iterator[str]:
    severity = "error" if finding.is_error else "warning"
    yield f"{severity} {finding.rule}: {finding.subject} ({counted(finding.count, 'time')})"
    yield f"  It {finding.problem}."
    rows = {
        "example": finding.example,
        "keys": ", ".join(f"{key} (slot {slot})" for key, slot in finding.slots.items()),
        "line": _some(finding.lines),
        "test": _some(finding.tests),
        "fix": finding.advice,
        "source": finding.source,
    }
    yield from (f"  {name + ':':8} {text}" for name, text in rows.items() if text)


def _some(texts: Sequence[str]) -> str:
    more = f" and {len(texts) - _MOST_LISTED} more" if len(texts) > _MOST_LISTED else ""
    return ", ".join(texts[:_MOST_LISTED]) + more


def _is_known(finding: Finding, baseline: Baseline) -> bool:
    # A service's rules do not apply to the tests' own requests.
    entries = [each for each in finding.entries if not (finding.source and baseline.took_for_test(each))]
    return all(map(baseline.has, entries)) or baseline.had(finding.rule, finding.command, finding.wrappers)
