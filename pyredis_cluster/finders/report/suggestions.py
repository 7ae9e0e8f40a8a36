"""Chooses the one or two changes with which a search would check the most."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from pyredis_cluster.finders.report.finding_text import TextOptions
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.texts import unmet_requirements
from pyredis_cluster.finders.report.topics import RACES, TOPICS, counted_names
from pyredis_cluster.finders.report.unchecked import (
    CoverageGap,
    count_names,
    group_gaps,
    option_advice,
    split_pairs,
)

_MAX_LINES: Final = 2
_WIDTH: Final = 100
_LONG_PATH: Final = re.compile(r"(?<!\S)(?=\S*[/\\])(?P<head>\S{12})\S{4,}(?P<tail>\S{25})(?!\S)")
"""A word of more than 40 characters that contains a slash or backslash."""


def suggestion_lines(results: Results, style: TextOptions) -> list[str]:
    """Return the most useful suggestions that fit on two lines."""
    lines: list[str] = []
    for sentences in dict.fromkeys(_suggestions(results, style)):
        one_line = " ".join(sentences)
        new_lines = [one_line] if len(one_line) <= _WIDTH else list(sentences)
        if len(lines) + len(new_lines) > _MAX_LINES:
            break
        lines += new_lines
    return lines


def _suggestions(results: Results, style: TextOptions) -> Iterator[tuple[str, ...]]:
    """Yield one or two sentences for each change that would check more, beginning with the most useful."""
    for gap in _sort_gaps(results):
        if advice := option_advice(gap, results, style):
            yield (advice,)
        else:
            yield _shorten_paths(_gap_sentence(gap)), gap.advice
    if not results.tried:  # The report has already listed all requirements.
        return
    for need, kinds in unmet_requirements(results.chosen, results.possible).items():
        setup = need.for_run if style.for_run else need.for_python
        if setup:
            yield f"Not tried: {', '.join(kinds)}.", f"Use {setup}."
            return


def _sort_gaps(results: Results) -> list[CoverageGap]:
    """Return the gaps, the most important first, and reduced to the functions that the summary counts.

    Gaps that concern none of these come last, such as those for the requests of another process.
    """
    functions = counted_names(results, RACES)  # This includes the names of the other topics.
    counted_gaps = []
    other_gaps = []
    for gap in group_gaps(results):
        if names := {name for name in gap.names if functions & split_pairs([name])}:
            counted_gaps.append(replace(gap, names=names))
        else:
            other_gaps.append(gap)
    return sorted(counted_gaps, key=_rank) + sorted(other_gaps, key=_rank)


def _rank(gap: CoverageGap) -> tuple[int, int]:
    """Return a sort key that puts skipped races first, and gaps without any main kind of fault last.

    Within a topic, the gap that keeps the most functions from that topic's faults comes first.
    """
    for position, topic in enumerate(TOPICS):
        names = {name for name, kind in gap.faults if kind in topic.main_kinds}
        if count := len(names & gap.names):
            return position, -count
    return len(TOPICS), -len(gap.names)


def _gap_sentence(gap: CoverageGap) -> str:
    """Return a sentence that says why faults were skipped, and in how many functions."""
    label = "Not checked for races" if gap.kinds == RACES.kinds else "Faults skipped"
    return f"{label} in {count_names(gap.names)}: {gap.reason}."


def _shorten_paths(line: str) -> str:
    """If a line is too long, leave out the middle of its long paths. All other words stay whole."""
    if len(line) <= _WIDTH:
        return line
    return _LONG_PATH.sub(r"\g<head>...\g<tail>", line)
