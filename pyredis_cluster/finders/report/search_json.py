"""The JSON report of a search. docs/reference/bug-search.md describes its fields."""

from __future__ import annotations

from typing import Any

from pyredis_cluster.finders.report.findings import Replay, SearchFinding, SearchFindings
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.search_notes import ineffective_declarations
from pyredis_cluster.finders.report.unchecked import FunctionCoverage, is_out_of_time


def search_json(results: Results, findings: SearchFindings, replay: Replay) -> dict[str, Any]:
    """Return the whole report, for `json.dumps`."""
    chosen_kinds = dict.fromkeys(results.chosen)  # Each xdist worker has added the same kinds.
    return {
        "findings": [_finding_json(finding, replay) for finding in findings.new],
        "flaky": [_finding_json(finding, replay) for finding in findings.flaky],
        "known": [_finding_json(finding, replay) for finding in findings.known],
        "dismissed": [_finding_json(finding, replay) for finding in findings.dismissed],
        "ignored": [_finding_json(finding, replay) for finding in findings.ignored],
        "failed": [matched.point for finding in findings.new for matched in finding.runs],
        "tests": results.tests,
        "points": results.points,
        "tried": results.tried,
        "breaks": results.breaks,
        "retries": results.retries,
        "not_reached": results.not_reached,
        "left_out": results.left_out,
        "errors": results.errors,
        "unrepeatable": results.unrepeatable,
        "outside": [use._asdict() for use in results.outside_uses],
        "unchecked": [missed._asdict() for missed in results.unchecked],
        "functions": FunctionCoverage.from_results(results)._asdict(),
        "out_of_time": is_out_of_time(results),
        "without_effect": ineffective_declarations(results),
        "not_applicable": [kind for kind in chosen_kinds if kind not in results.possible],
    }


def _finding_json(finding: SearchFinding, replay: Replay) -> dict[str, Any]:
    """Return the JSON object for one finding: the details of its example, and a list of all its runs."""
    example = finding.example
    return {
        "level": example.level,
        "rule": example.rule,
        "outcome": example.outcome,
        "site": example.site,
        "function": example.function,
        "test": example.test,
        "point": example.point,
        "condition": example.condition,
        "text": example.text,
        "line": example.line,
        "seen": example.seen,
        "story": example.timeline,
        "advice": example.advice,
        "also_at": finding.sites[1:],
        "replay": replay(example),
        "runs": [
            {"test": matched.test, "point": matched.point, "site": matched.site, "entry": matched.entries[0]}
            for matched in finding.runs
        ],
    }
