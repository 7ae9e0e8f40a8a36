"""Reads findings from reports and from labelled lists, compares them, and counts the bugs."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

_LABELS = ("bug", "by design", "false", "unlabelled")


class Finding(NamedTuple):
    """One line of a list. `fault` is the kind of fault in the run that the report shows."""

    rule: str
    site: str
    fault: str
    level: str
    label: str = "unlabelled"
    reason: str = ""

    def __str__(self) -> str:
        return " | ".join(self).rstrip()


def from_report(report: dict[str, Any]) -> list[Finding]:
    """Return the findings of a JSON report, unlabelled."""
    return [
        Finding(each["rule"], _site(each["site"]), (each["point"] or "none").split(":")[0], each["level"])
        for each in report["findings"]
    ]


def _site(text: str) -> str:
    """Remove the location of installed packages, and the separator of a list's columns."""
    return text.rpartition("site-packages/")[2].replace("|", " ").strip()


def from_list(text: str) -> list[Finding]:
    """Parse a labelled list. Raises ValueError."""
    findings = []
    for line in filter(None, text.splitlines()):
        columns = [column.strip() for column in line.split("|", 5)]
        if len(columns) < 6 or columns[4] not in _LABELS:
            raise ValueError(f"expected {' | '.join(Finding._fields)}, with a label in {_LABELS}: {line}")
        findings.append(Finding(*columns))
    return findings


def compare(listed: list[Finding], found: list[Finding]) -> tuple[list[Finding], list[str]]:
    """Return the `found` findings with their labels, and a line for each difference from the list.

    Rule and site identify a finding; fault and level only decide between several candidates.
    Each label is used once, so a duplicate of a bug does not count as another bug.
    """
    gone, new, labelled, changes = list(listed), list(found), [], []
    for columns in (4, 3, 2):
        for finding in list(new):
            if old := next((each for each in gone if each[:columns] == finding[:columns]), None):
                gone.remove(old)
                new.remove(finding)
                labelled.append(finding._replace(label=old.label, reason=old.reason))
                if old.level != finding.level:
                    changes.append(f"was {old.level}: {labelled[-1]}")
    changes += [f"new: {each}" for each in new] + [f"gone: {each}" for each in gone]
    return sorted(labelled + new), changes


def summary(findings: list[Finding]) -> Iterator[str]:
    """Yield a table of the labels for each rule, fault and level, and the share of errors that are bugs."""
    counts: dict[tuple[str, str, str], Counter[str]] = defaultdict(Counter)
    for each in findings:
        counts[each.rule, each.fault, each.level][each.label] += 1
    row = "{:24}{:17}{:8}{:>4}{:>11}{:>7}{:>12}".format
    yield row("rule", "fault", "level", *_LABELS)
    for group, count in sorted(counts.items()):
        yield row(*group, *(count[label] for label in _LABELS))
    if errors := Counter(each.label for each in findings if each.level == "error"):
        bugs, total = errors["bug"], errors.total()
        yield f"{bugs} of {total} errors are bugs ({bugs / total:.0%}); {errors['unlabelled']} unlabelled"
