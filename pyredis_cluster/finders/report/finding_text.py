"""Describes one finding of a search, in full or in one line."""

from __future__ import annotations

import textwrap
from dataclasses import dataclass
from typing import Final

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.report.findings import Replay, SearchFinding
from pyredis_cluster.finders.report.ignore_comments import COMMENT
from pyredis_cluster.finders.report.results import MatchedRun

_MAX_LINES: Final = 6
_MAX_LISTED: Final = 8
_WIDTH: Final = 200
_HEADLINE_WIDTH: Final = 100
_LABEL_WIDTH: Final = 11
_RULES_THAT_IGNORE_CACHE_KEYS: Final = (
    "race_condition",
    "record_written_back",
    "lost_data",
    "swallowed_error",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class TextOptions:
    """The options that control the report's text. `for_run` is true under `run`, and false under pytest."""

    for_run: bool
    is_verbose: bool

    @property
    def option_prefix(self) -> str:
        """The beginning of the name of each of the search's options."""
        return "--" if self.for_run else "--redis-"

    def abridge(self, texts: list[str]) -> list[str]:
        """Keep the first few texts, and count the others. A verbose report keeps all."""
        if self.is_verbose or len(texts) <= _MAX_LISTED:
            return texts
        return [*texts[:_MAX_LISTED], f"and {len(texts) - _MAX_LISTED} more"]


def format_heading(finding: SearchFinding) -> str:
    """Return the first line of a finding: its level, its rule, and where it was found.

    If the rule concerns no particular line of code, the heading shows the cause, if any, in place of a
    location.
    """
    example = finding.example
    rule = finding.rule
    heading = f"{example.level} {rule.name}: {rule.title}"
    if rule.is_general:
        cause = example.group.removeprefix(rule.name).strip()
        return f"{heading} with {cause}" if cause else heading
    if example.function:
        return f"{heading} at {example.site}, in {example.function}"
    return f"{heading} at {example.site}"


def format_one_line(finding: SearchFinding, style: TextOptions) -> str:
    """Format a finding in one line: its heading, one location, and how a test has failed there, if it has."""
    runs_with_exception = _one_run_per_exception_class(finding)
    runs_with_text = [matched for matched in finding.runs if matched.text]
    shown = (runs_with_exception or runs_with_text or finding.runs)[0]
    line = f"{format_heading(finding)}, at {shown.site}"
    if other_count := len(finding.sites) - 1:
        line += f" and {other_count} more"
    headline = _failure_headline(shown)
    if not headline:
        return line
    if len(runs_with_exception) > 1:
        headline += f" (and {counted(len(runs_with_exception) - 1, 'other error')})"
    if style.for_run:
        return f"{line}; failure: {headline}"
    return f"{line}; a test fails: {headline}"


def _failure_headline(matched: MatchedRun) -> str:
    """Summarize in one line how a run has failed. Return "" if it has passed."""
    if matched.exception:
        return _truncate(matched.exception, _HEADLINE_WIDTH)
    # An external command has no exception. Its text ends with its error, and its exit code or limit.
    return " ".join(_truncate(line.strip(), _HEADLINE_WIDTH) for line in matched.text.splitlines()[-2:])


def format_in_full(finding: SearchFinding, style: TextOptions, replay: Replay) -> str:
    """Format a finding as its heading, followed by labelled rows such as `when`, `fix` and `replay`."""
    rows = _general_rows(finding, style) if finding.rule.is_general else _site_rows(finding, style)
    rows["fix"] = finding.example.advice
    rows["replay"] = replay(finding.example)
    rows["accept"] = _how_to_accept(finding, style)
    lines = [_add_label(label, text) for label, text in rows.items() if text]
    return "\n".join([format_heading(finding), *lines])


def _how_to_accept(finding: SearchFinding, style: TextOptions) -> str:
    """Return how to accept a finding: with comments if the project has lines for them, or else a baseline."""
    prefix = style.option_prefix
    sites = list(dict.fromkeys(matched.comment_site for matched in finding.runs))
    if all(sites):
        text = f"Add `{COMMENT.format(finding.rule.name)}` at {', '.join(style.abridge(sites))}."
    else:
        text = f"Use {prefix}baseline FILE with {prefix}baseline-update."
    if finding.rule.name in _RULES_THAT_IGNORE_CACHE_KEYS:
        text += f"\nIf the keys are only a cache, declare them with {prefix}cache-keys PATTERN."
    return text


def _general_rows(finding: SearchFinding, style: TextOptions) -> dict[str, str]:
    """Return the report's rows, by label, for a finding that concerns no particular line of code."""
    example = finding.example
    rows = {
        "at": ", ".join(style.abridge(finding.sites)),
        "example": example.condition,
        "then": "\n".join(example.seen),
    }
    if style.for_run:
        rows["output"] = _failure_text(example)
    else:
        # List each class of exception, because the example shows only one.
        failed_runs = _one_run_per_exception_class(finding)
        exceptions = [f"{matched.exception[:_WIDTH]} ({matched.site})" for matched in failed_runs]
        rows["test"] = "\n".join(style.abridge(exceptions))
    return rows


def _site_rows(finding: SearchFinding, style: TextOptions) -> dict[str, str]:
    """Return the report's rows, by label, for a finding at a particular line of code."""
    example = finding.example
    failure_label = "output" if style.for_run else "test"
    return {
        "when": example.condition.removeprefix("when "),
        "then": "\n".join(example.seen),
        failure_label: _failure_text(example),
        "events": "\n".join(_elide_middle(_event_lines(example))),
        "also at": ", ".join(style.abridge(finding.sites[1:])),
    }


def _one_run_per_exception_class(finding: SearchFinding) -> list[MatchedRun]:
    """Return one run for each class of exception among a finding's runs: the first that has raised it.

    The result is ordered by the position of each class's last run.
    """
    first_runs: dict[str, MatchedRun] = {}
    for matched in reversed(finding.runs):
        if matched.exception:
            exception_class, _, _ = matched.exception.partition(":")
            first_runs[exception_class] = matched
    return list(reversed(first_runs.values()))


def _add_label(label: str, text: str) -> str:
    """Indent a text, and put the label into the margin of its first line."""
    indented = textwrap.indent(text, " " * _LABEL_WIDTH)
    return f"  {label}:".ljust(_LABEL_WIDTH) + indented[_LABEL_WIDTH:]


def _event_lines(matched: MatchedRun) -> list[str]:
    """Return the report's lines for the events on the servers after the fault. An outage gets none."""
    if matched.point.startswith(Fault.OUTAGE.kind):
        return []  # The times would mislead, because the search skips the client's pauses between retries.
    events = matched.timeline[1:]  # The first is the faulted request, which the `when` row shows.
    return [line.strip() for line in events if not line.endswith(" is stopped")]


def _failure_text(matched: MatchedRun) -> str:
    """Return the line at which a run has failed, and an excerpt of its error or output."""
    lines = [_truncate(line, _WIDTH) for line in _elide_middle(matched.text.splitlines())]
    if matched.line:
        lines.insert(0, f"fails at {matched.line}")
    return "\n".join(lines)


def _elide_middle(lines: list[str]) -> list[str]:
    """Shorten a list to `_MAX_LINES` lines, by replacing its middle with "..."."""
    if len(lines) <= _MAX_LINES:
        return lines
    head_count = _MAX_LINES // 2
    tail_count = _MAX_LINES - head_count - 1
    return [*lines[:head_count], "...", *lines[-tail_count:]]


def _truncate(line: str, width: int) -> str:
    return line if len(line) <= width else f"{line[:width]}..."
