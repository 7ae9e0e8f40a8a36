"""Tells which functions a search has checked, and why it has missed the others."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME
from pyredis_cluster.finders.report.results import Results

_MAX_REASONS: Final = 6
_MAX_KINDS: Final = 2
_REASON_WIDTH: Final = 120
_NAMES_WIDTH: Final = 60
_FUNCTION_PAIR: Final = re.compile(r"(.+::\S+) with (.+::\S+)")
_ADDRESS_OR_NAME: Final = re.compile(r"\S*[\d./\\`]\S*")


class FunctionCoverage(NamedTuple):
    """The application's functions that sent requests, grouped by how fully they were checked."""

    checked: list[str]
    partly_checked: list[str]
    not_checked: list[str]

    @classmethod
    def from_results(cls, results: Results) -> FunctionCoverage:
        """Divide the application's functions into checked, partly checked and not checked.

        A partly checked function got some faults, but a kind of fault or a race search was skipped for it.
        """
        tried = results.functions & {function for function, _ in results.checked}
        missed_functions: set[str] = set()
        for missed_fault in results.unchecked:
            if pair := _FUNCTION_PAIR.fullmatch(missed_fault.function):
                missed_functions.update(pair.groups())
            else:
                missed_functions.add(missed_fault.function)
        return cls(
            checked=sorted(tried - missed_functions),
            partly_checked=sorted(tried & missed_functions),
            not_checked=sorted(results.functions - tried),
        )

    def __str__(self) -> str:
        tried = len(self.checked) + len(self.partly_checked)
        text = f"{tried} of {counted(tried + len(self.not_checked), 'function')} checked"
        if self.partly_checked:
            return f"{text}, {len(self.partly_checked)} of them only partly"
        return text


@dataclass
class _CoverageGap:
    """One reason why faults were skipped, with the affected functions (`names`) and `kinds` of faults."""

    reason: str
    advice: str
    names: set[str] = field(default_factory=set)
    kinds: set[str] = field(default_factory=set)


def is_out_of_time(results: Results) -> bool:
    """Return whether the search has skipped an injection point or a traced run for lack of time."""
    if OUT_OF_TIME.reason in results.left_out:
        return True
    return any(reason == OUT_OF_TIME.reason for _, _, reason, _ in results.skipped)


def full_listing(results: Results) -> Iterator[str]:
    """Yield the lines of a verbose report on what was not checked: each reason, its functions and advice."""
    for reason, count in results.not_reached.items():
        yield _not_reached_line(reason, count)
    for gap in _group_gaps(results):
        yield f"Not checked with {', '.join(sorted(gap.kinds))} ({gap.reason}):"
        yield from (f"  {name}" for name in sorted(gap.names))
        yield f"  {gap.advice}"
    if unexplained := _unexplained_functions(results):
        yield "Other functions in which no fault was tried:"
        yield from (f"  {name}" for name in sorted(unexplained))


def short_listing(results: Results) -> Iterator[str]:
    """Yield one line for each of the main reasons why points were not reached or functions not checked."""
    gaps = _move_similar_reasons_last(_group_gaps(results))
    yield from _short_not_reached_lines(results, except_for={gap.reason for gap in gaps})
    unexplained = _unexplained_functions(results)
    if not (gaps or unexplained):
        return
    yield "Not checked (-v lists all functions, and what you can do):"
    # Show each distinct reason at least once. Only those that repeat it with another name may be left out.
    shown_count = max(_MAX_REASONS, len({_generic_reason(gap) for gap in gaps}))
    for gap in gaps[:shown_count]:
        yield f"  {_shorten(gap.reason)}: {_kinds_text(gap.kinds)} in {_names_text(gap.names)}"
    if len(gaps) > shown_count:
        yield f"  and {counted(len(gaps) - shown_count, 'similar reason')}"
    if unexplained:
        yield f"  no fault was tried in {_names_text(unexplained)}"


def _unexplained_functions(results: Results) -> set[str]:
    """Return the unchecked functions for which no reason was recorded."""
    not_checked = set(FunctionCoverage.from_results(results).not_checked)
    explained = {missed.function for missed in results.unchecked}
    return not_checked - explained


def _short_not_reached_lines(results: Results, *, except_for: set[str]) -> Iterator[str]:
    """Yield lines that say how many injection points were not reached, for each common reason.

    Rare reasons share one line, and those in `except_for` are left out.
    """
    counts = results.not_reached
    reasons = [reason for reason, _ in counts.most_common() if reason not in except_for]
    for reason in reasons[:_MAX_REASONS]:
        yield _not_reached_line(_shorten(reason), counts[reason])
    if rare_reasons := reasons[_MAX_REASONS:]:
        total = sum(counts[reason] for reason in rare_reasons)
        yield f"{total} not reached for other reasons (-v lists them)."


def _not_reached_line(reason: str, count: int) -> str:
    return f"{count} not reached, because {reason}."


def _group_gaps(results: Results) -> list[_CoverageGap]:
    """Group the skipped faults by reason and advice. The groups with the most functions come first."""
    gaps: dict[tuple[str, str], _CoverageGap] = {}
    for name, kind, reason, advice in results.unchecked:
        gap = gaps.setdefault((reason, advice), _CoverageGap(reason, advice))
        gap.names.add(name)
        gap.kinds.add(kind)
    return sorted(gaps.values(), key=lambda gap: (-len(gap.names), gap.reason))


def _move_similar_reasons_last(gaps: list[_CoverageGap]) -> list[_CoverageGap]:
    """Reorder the gaps so that each distinct reason comes once before any near-duplicates.

    A near-duplicate differs from an earlier reason only in an address or a file name.
    """
    wording_counts: Counter[str] = Counter()
    ranks: dict[str, int] = {}
    for gap in gaps:
        wording = _generic_reason(gap)
        ranks.setdefault(gap.reason, wording_counts[wording])
        wording_counts[wording] += 1
    return sorted(gaps, key=lambda gap: ranks[gap.reason])


def _generic_reason(gap: _CoverageGap) -> str:
    """Return the reason of a gap, without its addresses and file names."""
    return _ADDRESS_OR_NAME.sub("", gap.reason)


def _shorten(reason: str) -> str:
    """Shorten a long reason in the middle, so that a file name at its end survives."""
    if len(reason) <= _REASON_WIDTH:
        return reason
    half = _REASON_WIDTH // 2
    return f"{reason[:half]}...{reason[-half:]}"


def _kinds_text(kinds: set[str]) -> str:
    """Return the names of a few kinds of faults, or only their number if there are more."""
    if len(kinds) > _MAX_KINDS:
        return f"{len(kinds)} kinds of faults"
    return " and ".join(sorted(kinds))


def _names_text(names: set[str]) -> str:
    """Join the names if they fit on a line. Otherwise, count them, as in "7 functions and 2 pairs"."""
    text = ", ".join(sorted(names))
    if len(text) <= _NAMES_WIDTH:
        return text
    counts = Counter(map(_classify_name, names))
    return " and ".join(counted(count, noun) for noun, count in sorted(counts.items()))


def _classify_name(name: str) -> str:
    """Return what a name stands for: a "pair" of functions, a "function", or a "request shape"."""
    if _FUNCTION_PAIR.fullmatch(name):
        return "pair"
    if "::" in name:
        return "function"
    return "request shape"
