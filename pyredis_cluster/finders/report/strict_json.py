"""The JSON report of the strict fault runs."""

from __future__ import annotations

from typing import Any

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.finders.report.strict_results import FailedRun, StrictResults
from pyredis_cluster.finders.report.texts import sanitize_for_report
from pyredis_cluster.finders.report.timeline import summarize_timeline


def strict_json(results: StrictResults) -> dict[str, Any]:
    """Return the whole report, for `json.dumps`."""
    failed_runs = [failed for group in results.failure_groups() for failed in group]
    return {
        "points": results.point_count,
        "tried": results.tried,
        "failed": [str(failed.run.injection.point) for failed in failed_runs],
        "failures": [_failure_json(failed) for failed in failed_runs],
        "flaky": sorted(str(failed.run.injection.point) for failed in failed_runs if failed.is_flaky),
        "passed": [str(point) for point in results.passed],
        "not_reached": results.not_reached,
        "left_out": results.left_out,
        "not_applicable": [kind for kind in results.choice.kinds if kind not in results.possible_kinds],
        "is_repeatable": results.control_failure is None,
    }


def _failure_json(failed: FailedRun) -> dict[str, Any]:
    """Return one item of the report's "failures"."""
    injection = failed.run.injection
    return {
        "point": str(injection.point),
        "condition": failed.condition,
        "verdict": failed.failure.verdict.name.lower(),
        "text": sanitize_for_report(failed.run, failed.failure.text),
        "waiters": [
            {"request": request_text(list(listener.request)), "came_back": not listener.is_absent}
            for listener in injection.listeners
        ],
        "story": summarize_timeline(injection.events),
    }
