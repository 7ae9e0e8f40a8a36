"""Tells which functions a search has checked, and why it has missed the others."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME
from pyredis_cluster.finders.points import RAISE_BUDGET, RAISE_RUN_LIMIT, RAISE_TIME_LIMIT
from pyredis_cluster.finders.report.finding_text import TextOptions
from pyredis_cluster.finders.report.results import Results

_FUNCTION_PAIR: Final = re.compile(r"(.+::\S+) with (.+::\S+)")
_OPTION_ADVICE: Final = {
    RAISE_TIME_LIMIT: "To check more, raise the time limit with {prefix}find-bugs-time=SECONDS.",
    RAISE_BUDGET: "To try the skipped faults, pass {prefix}fault-budget={points}.",
    RAISE_RUN_LIMIT: "To check slow tests, raise the limit for one run with {prefix}fault-timeout=SECONDS.",
}


class FunctionCoverage(NamedTuple):
    """The application's functions that sent requests or might race, by how fully they were checked."""

    checked: list[str]
    partly_checked: list[str]
    not_checked: list[str]

    @classmethod
    def from_results(cls, results: Results) -> FunctionCoverage:
        """Divide the application's functions into checked, partly checked and not checked.

        A partly checked function got some faults, but a kind of fault or a race search was skipped for it.
        """
        functions = results.functions | functions_with_race_steps(results)
        tried = functions & checked_functions(results, {kind for _, kind in results.checked})
        missed_functions = split_pairs(missed.function for missed in results.unchecked)
        return cls(
            checked=sorted(tried - missed_functions),
            partly_checked=sorted(tried & missed_functions),
            not_checked=sorted(functions - tried),
        )


@dataclass
class CoverageGap:
    """One reason why faults were skipped, with the affected functions (`names`) and `kinds` of faults."""

    reason: str
    advice: str
    names: set[str] = field(default_factory=set)
    kinds: set[str] = field(default_factory=set)
    faults: set[tuple[str, str]] = field(default_factory=set)
    """A pair (name, kind) for each kind of fault that was skipped in a function."""


def split_pairs(names: Iterable[str]) -> set[str]:
    """Return the names, with each pair such as "a.py::buy with a.py::cancel" replaced by its functions."""
    functions: set[str] = set()
    for name in names:
        if pair := _FUNCTION_PAIR.fullmatch(name):
            functions.update(pair.groups())
        else:
            functions.add(name)
    return functions


def functions_with_race_steps(results: Results) -> set[str]:
    """Return the application's functions in which a race search was tried or skipped.

    Such a function need not send any request itself.
    """
    entries = (*results.checked, *results.skipped)
    names = split_pairs(name for name, kind, *_ in entries if kind == Fault.CONCURRENT_CALL.kind)
    return names & results.calling_functions


def checked_functions(results: Results, kinds: Collection[str]) -> set[str]:
    """Return the functions in which one of these kinds of faults was tried.

    A function that was only the other call of a pair does not count if its own race search was skipped.
    """
    checked = {name for name, kind in results.checked if kind in kinds}
    skipped = {name for name, kind, *_ in results.skipped if kind in kinds}
    return split_pairs(checked) - (skipped - checked)


def is_out_of_time(results: Results) -> bool:
    """Return whether the search has skipped an injection point or a traced run for lack of time."""
    if OUT_OF_TIME.reason in results.left_out:
        return True
    return any(reason == OUT_OF_TIME.reason for _, _, reason, _ in results.skipped)


def full_listing(results: Results, style: TextOptions) -> Iterator[str]:
    """Yield the lines of a verbose report on what was not checked: each reason, its functions and advice."""
    for gap in group_gaps(results):
        yield f"Not checked with {', '.join(sorted(gap.kinds))} ({gap.reason}):"
        yield from (f"  {name}" for name in sorted(gap.names))
        yield f"  {option_advice(gap, results, style) or gap.advice}"
    if unexplained := _unexplained_functions(results):
        yield "Other functions in which no fault was tried:"
        yield from (f"  {name}" for name in sorted(unexplained))


def option_advice(gap: CoverageGap, results: Results, style: TextOptions) -> str:
    """Return a sentence with the option that lifts the limit behind a gap, or "" if it has another cause."""
    template = _OPTION_ADVICE.get(gap.advice, "")
    return template.format(prefix=style.option_prefix, points=results.points)


def _unexplained_functions(results: Results) -> set[str]:
    """Return the unchecked functions for which no reason was recorded."""
    not_checked = set(FunctionCoverage.from_results(results).not_checked)
    explained = split_pairs(missed.function for missed in results.unchecked)
    return not_checked - explained


def group_gaps(results: Results) -> list[CoverageGap]:
    """Group the skipped faults by reason and advice. The groups with the most functions come first."""
    gaps: dict[tuple[str, str], CoverageGap] = {}
    for name, kind, reason, advice in results.unchecked:
        gap = gaps.setdefault((reason, advice), CoverageGap(reason, advice))
        gap.names.add(name)
        gap.kinds.add(kind)
        gap.faults.add((name, kind))
    return sorted(gaps.values(), key=lambda gap: (-len(gap.names), gap.reason))


def count_names(names: set[str]) -> str:
    """Count names by what they stand for, as in "7 functions and 2 pairs"."""
    counts = Counter(map(_classify_name, names))
    return " and ".join(counted(count, noun) for noun, count in sorted(counts.items()))


def _classify_name(name: str) -> str:
    """Return what a name stands for: a "pair" of functions, a "function", or a "request shape"."""
    if _FUNCTION_PAIR.fullmatch(name):
        return "pair"
    if "::" in name:
        return "function"
    return "request shape"
