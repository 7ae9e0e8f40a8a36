"""Groups the matched runs of a search into findings."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from pyredis_cluster.finders.judge.rules import RULES
from pyredis_cluster.finders.judge.rules.rule import Level, Rule
from pyredis_cluster.finders.report.results import MatchedRun

Replay = Callable[[MatchedRun], str]
"""A function that returns the instruction with which the user repeats a run."""


@dataclass(frozen=True, slots=True)
class SearchFinding:
    """One entry of the search's report: all runs that show the same problem, with the best example first."""

    runs: list[MatchedRun]

    @property
    def example(self) -> MatchedRun:
        """The run that the report shows."""
        return self.runs[0]

    @property
    def rule(self) -> Rule:
        """The rule that has matched the runs."""
        return RULES[self.example.rule]

    @property
    def sites(self) -> list[str]:
        """The distinct lines of code at which the problem was seen, beginning with that of the example."""
        sites = []
        for matched in self.runs:
            sites += [matched.site, matched.call_site]
        return list(dict.fromkeys(sites))


class SearchFindings:
    """Groups the runs of a search into findings, and sorts these into lists for the report.

    `new` findings are shown, and `failing` are those among them that fail the run. `flaky` ones did not show
    again when repeated. `known` ones are in the baseline, `ignored` ones have an ignore comment, and
    `dismissed` ones are test failures that their fault is expected to cause.
    """

    def __init__(self, matched_runs: Sequence[MatchedRun]) -> None:
        self.ignored = _group_into_findings(run for run in matched_runs if run.is_ignored)
        valid_runs = [run for run in matched_runs if not (run.is_void or run.is_ignored)]

        self.dismissed_runs = [run for run in valid_runs if run.level == Level.DISMISSED.value]
        self.dismissed = _group_into_findings(self.dismissed_runs)

        self.reported_runs = [run for run in valid_runs if run.level != Level.DISMISSED.value]
        """The runs with an error or a warning. An updated baseline lists all of them."""
        self.known = _group_into_findings(run for run in self.reported_runs if run.is_known)

        new_runs = [run for run in self.reported_runs if not run.is_known]
        self.new = _drop_duplicates(_group_into_findings(run for run in new_runs if not run.is_flaky))
        self.failing = [finding for finding in self.new if finding.example.fails]

        # Do not report a flaky run if another run with the same cause already fails the search.
        failing_groups = {finding.example.group for finding in self.failing}
        self.flaky = _group_into_findings(
            run for run in new_runs if run.is_flaky and run.group not in failing_groups
        )


def _group_into_findings(matched_runs: Iterable[MatchedRun]) -> list[SearchFinding]:
    """Return one finding for each `group` of the runs, sorted by level, rule and site."""
    groups: dict[str, list[MatchedRun]] = {}
    for matched in sorted(matched_runs, key=_rank_as_example):
        groups.setdefault(matched.group, []).append(matched)
    return sorted(map(SearchFinding, groups.values()), key=_position_in_report)


def _drop_duplicates(findings: list[SearchFinding]) -> list[SearchFinding]:
    """Leave out each finding whose rule yields to that of an error with the same cause."""
    errors = {finding.example.group for finding in findings if finding.example.level == Level.ERROR.value}
    kept = []
    for finding in findings:
        cause = finding.example.group.removeprefix(finding.rule.name)
        if finding.rule.yields_to + cause not in errors:
            kept.append(finding)
    return kept


def _rank_as_example(matched: MatchedRun) -> tuple[str, bool, bool, bool, list[int]]:
    """Return a sort key for choosing the run that a finding shows as its example.

    It prefers errors, then runs that fail the search, then confirmed ones, and then simple ones. A finding of
    many lines first prefers a run in which the test fails, so that its replay shows the failure it quotes.
    """
    lacks_failure = RULES[matched.rule].is_general and not matched.text
    return matched.level, not matched.fails, not matched.is_confirmed, lacks_failure, matched.complexity


def _position_in_report(finding: SearchFinding) -> tuple[str, int, str]:
    """Return a sort key: errors before warnings, then the order of the rules, and then the file and line."""
    example = finding.example
    path, _, line_number = example.site.rpartition(":")
    padded_site = f"{path}:{line_number:>6}"  # Line 9 must sort before line 10.
    return example.level, list(RULES).index(example.rule), padded_site
