"""The end of a search's report: its counts, what it has checked, and how to check more."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.finders.report.finding_text import TextOptions
from pyredis_cluster.finders.report.findings import SearchFindings
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.suggestions import suggestion_lines
from pyredis_cluster.finders.report.topics import RACES, TOPICS, Topic, TopicCoverage
from pyredis_cluster.finders.report.unchecked import is_out_of_time

_LABEL_WIDTH: Final = max(len(f"{topic.name}: ") for topic in TOPICS)
_CAVEAT: Final = "The search misses many bugs."


def summary_lines(results: Results, findings: SearchFindings, style: TextOptions) -> Iterator[str]:
    """Yield at most six lines: the counts, one line for each topic, and suggestions."""
    yield f"{_findings_text(findings)}. {_status_sentence(results, style)}"
    if results.chosen and results.requests:
        for topic in TOPICS:
            label = f"{topic.name.capitalize()}:"
            yield label.ljust(_LABEL_WIDTH) + _topic_text(topic, results, style)
    elif results.tried:
        yield f"Only the fault selected by {style.option_prefix}fault-at was tried."
    if not results.is_interrupted:
        yield from suggestion_lines(results, style)


def _findings_text(findings: SearchFindings) -> str:
    """Return the counts of findings, such as "1 error and 2 warnings; 3 more in the baseline"."""
    levels = Counter(finding.example.level for finding in findings.new)
    text = f"{counted(levels['error'], 'error')} and {counted(levels['warning'], 'warning')}"
    if findings.known:
        text += f"; {len(findings.known)} more in the baseline"
    if findings.ignored:
        text += f"; {len(findings.ignored)} ignored"
    return text


def _status_sentence(results: Results, style: TextOptions) -> str:
    """Return why the search has not finished. If it has, warn that this does not rule out bugs."""
    if results.is_interrupted:
        return "The search was interrupted."
    if results.errors:
        return "The search is incomplete."
    if is_out_of_time(results):
        return "The time ran out."
    if style.is_verbose:
        return _CAVEAT
    return f"{_CAVEAT} Pass -v for details."


def _topic_text(topic: Topic, results: Results, style: TextOptions) -> str:
    """Return a text such as "tried in 2 of 3 functions; nothing to try in 5 more".

    It avoids the word "checked", which readers take to mean that the functions have no bug.
    """
    if topic is RACES and style.for_run:
        return "not tried; this needs pytest --redis-find-bugs"
    if topic.kinds.isdisjoint(results.chosen):
        return f"not selected; add {','.join(topic.main_kinds)} to {style.option_prefix}fault-kinds"
    coverage = TopicCoverage.from_results(results, topic)
    candidates = coverage.checked | coverage.missed
    if not candidates:
        if coverage.nothing_to_try:
            return f"nothing to try in {_count_functions(coverage.nothing_to_try)}"
        return "nothing was tried"
    text = f"tried in {len(coverage.checked)} of {_count_functions(candidates)}"
    if coverage.partly_checked:
        text += f" ({len(coverage.partly_checked)} only partly)"
    if coverage.nothing_to_try:
        text += f"; nothing to try in {len(coverage.nothing_to_try)} more"
    return text


def _count_functions(names: set[str]) -> str:
    """Return one number with its noun, even if request shapes stand in for some of the functions."""
    has_function = any("::" in name for name in names)
    return counted(len(names), "function" if has_function else "request shape")
