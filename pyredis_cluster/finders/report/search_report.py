"""The report of a search, for people and for programs."""

from __future__ import annotations

import json
import textwrap
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.rules import RULES
from pyredis_cluster.finders.judge.rules.rule import Level
from pyredis_cluster.finders.points import DIFFERING
from pyredis_cluster.finders.report.ignore_comments import COMMENT
from pyredis_cluster.finders.report.results import MatchedRun, Results
from pyredis_cluster.finders.report.texts import CACHED_RESULTS, NO_REQUESTS, notes_on
from pyredis_cluster.finders.report.unchecked import Functions, full_listing, is_out_of_time, short_listing
from pyredis_cluster.printable import printable

_MOST_LINES: Final = 6
_MOST_LISTED: Final = 8
_MOST_LEFT_OUT: Final = 3
_WIDTH: Final = 200
_NO_POINT: Final = "No fault was tried, because the options have left no injection point."
_NONE_PASSED: Final = "No fault was tried, because none of the tests that send requests has passed."
_OUTDATED: Final = (
    "The baseline is from an older version. Until you update it, some errors are only warnings."
)
_OF_REQUESTS: Final = {fault.kind for fault in Fault if fault.need and not fault.need.for_run}
_OF_CACHES: Final = ("race_condition", "lost_data", "swallowed_error")
_OF_UNCHECKED: Final = ("function", "kind", "reason", "advice")
_PUBLIC: Final = (
    *("level", "rule", "outcome", "site", "function", "test", "point"),
    *("condition", "text", "line", "seen", "story", "advice"),
)

Finding = list[MatchedRun]
"""The cases with one cause, the one to show first."""


class Report:
    """The findings of a search. `replay` returns the instruction with which the user repeats a case."""

    def __init__(
        self,
        results: Results,
        replay: Callable[[MatchedRun], str],
        *,
        for_run: bool,
        strict_option: str,
        is_verbose: bool = False,
    ) -> None:
        self._results, self._replay, self._for_run, self._is_verbose = results, replay, for_run, is_verbose
        self._strict_option = strict_option
        self._listing_option = "--faults-json" if for_run else "-v"
        matched_runs = [
            matched for matched in results.matched_runs if not (matched.is_void or matched.is_ignored)
        ]
        self._ignored = _grouped(matched for matched in results.matched_runs if matched.is_ignored)
        self._dismissed = [matched for matched in matched_runs if matched.level == Level.DISMISSED.value]
        self._reported = [matched for matched in matched_runs if matched.level != Level.DISMISSED.value]
        new = [matched for matched in self._reported if not matched.is_known]
        self._findings = _grouped(matched for matched in new if not matched.is_flaky)
        failing = {matched.group for matched, *_ in self._findings if matched.fails}
        self._flaky = _grouped(
            matched for matched in new if matched.is_flaky and matched.group not in failing
        )
        self._known = _grouped(matched for matched in self._reported if matched.is_known)
        self._closing: list[str] = []
        self.failures = {_heading(each[0]): self._block(each) for each in self._findings if each[0].fails}
        """The title and text of each reason for the exit code 1."""
        if results.errors or not results.tried or len(results.unrepeatable) >= results.tests:
            title = "the search is incomplete" if results.errors or results.tried else "no fault was tried"
            self.failures[title] = "\n".join(results.errors or self._notes())

    def save(self, json_path: Path | None, baseline: Baseline) -> None:
        """Write the files that the options ask for. A failure to do so becomes part of the report."""
        self._closing += [*baseline.problems, *[_OUTDATED] * baseline.is_outdated]
        try:
            if json_path is not None:
                json_path.parent.mkdir(parents=True, exist_ok=True)
                json_path.write_text(json.dumps(self._as_json(), indent=2) + "\n", "utf-8")
            if baseline.updates and self._results.tried:
                entries = [entry for matched in self._reported for entry in matched.entries]
                self._closing.append(
                    baseline.save(entries, [matched.superseded for matched in self._results.matched_runs])
                )
                if self._results.is_interrupted or self._results.errors:
                    self._closing.append("The search has stopped early, so update the baseline again.")
                for matched, *_ in self._findings:
                    self.failures.pop(_heading(matched), None)
        except OSError as error:
            self._closing.append(f"A file was not written: {error}")
            self.failures["a file was not written"] = str(error)

    def __str__(self) -> str:
        unlisted = [("flaky", matched) for matched, *_ in self._flaky]
        unlisted += [("dismissed", matched) for matched in self._dismissed if self._is_verbose]
        lines = [
            f"{word} {matched.rule} at {matched.site}; replay: {self._replay(matched)}"
            for word, matched in unlisted
        ]
        ending = [*self._notes(), *self._hints(), *self._closing, self._summary()]
        blocks = [
            *map(self._block, self._findings),
            *self._results.errors,
            "\n".join(lines),
            "\n".join(ending),
        ]
        return printable("\n\n".join(filter(None, blocks)))

    def _block(self, matched_runs: Finding) -> str:
        matched, sites = matched_runs[0], _sites_of(matched_runs)
        if RULES[matched.rule].is_general:
            rows = {
                "at": ", ".join(self._some(sites)),
                "example": matched.condition,
                "then": "\n".join(matched.seen),
            }
            # The example must not hide another class of exception.
            others = {
                each.exception.partition(":")[0]: each for each in reversed(matched_runs) if each.exception
            }
            seen = [f"{each.exception[:_WIDTH]} ({each.site})" for each in reversed(others.values())]
            rows |= {"output": _result(matched)} if self._for_run else {"test": "\n".join(self._some(seen))}
        else:
            rows = {
                "when": matched.condition.removeprefix("when "),
                "then": "\n".join(matched.seen),
                "output" if self._for_run else "test": _result(matched),
                "events": "\n".join(_shortened(_events(matched))),
                "also at": ", ".join(self._some(sites[1:])),
            }
        rows |= {"fix": matched.advice, "replay": self._replay(matched)}
        lines = [
            f"  {name + ':':9}{textwrap.indent(text, ' ' * 11)[11:]}" for name, text in rows.items() if text
        ]
        return "\n".join([_heading(matched), *lines])

    def _some(self, texts: list[str]) -> list[str]:
        is_cut = len(texts) > _MOST_LISTED and not self._is_verbose
        return [*texts[:_MOST_LISTED], f"and {len(texts) - _MOST_LISTED} more"] if is_cut else texts

    def _notes(self) -> Iterator[str]:
        results = self._results
        if results.excluded:
            yield f"Not searched: {counted(results.excluded, 'test')} with the marker redis_no_bug_search."
        if not results.requests:
            yield from (
                []
                if results.errors or results.excluded
                else [_NONE_PASSED if results.not_passed else NO_REQUESTS]
            )
            return
        if results.unrepeatable:
            yield "Not searched, because they fail when they are repeated without a fault:"
            yield from (f"  {line[: 2 * _WIDTH]}" for line in self._some(results.unrepeatable))
        elif not (results.tried or results.errors or results.is_interrupted):
            is_cached = self._for_run and DIFFERING.reason in results.not_reached
            yield CACHED_RESULTS if is_cached else "No fault was tried." if results.not_reached else _NO_POINT
        if results.breaks:
            verb = "retries" if 2 * results.retries > results.breaks else "does not retry"
            verb = f"mostly {verb}" if 0 < results.retries < results.breaks else verb
            yield (
                f"The client {verb}: it sent {results.retries} of {counted(results.breaks, 'lost request')}"
                " again. The results depend on that, so test with your production settings."
            )
        # Of the kinds that could not apply, only those matter that other servers would allow.
        chosen = [kind for kind in results.chosen if not results.points or kind not in _OF_REQUESTS]
        yield from notes_on(chosen, results.possible, for_run=self._for_run)
        if self._is_verbose:
            yield from full_listing(results)
        else:
            yield from short_listing(results, self._listing_option)
        if counts := Counter(matched.rule for matched in self._dismissed).most_common():
            listing = "" if self._is_verbose else f" ({self._listing_option} lists them)"
            yield f"Dismissed as expected{listing}: {', '.join(f'{count} {rule}' for rule, count in counts)}."

    def _hints(self) -> Iterator[str]:
        """How to accept a finding, and why warnings fail the run."""
        prefix, failing = "--" if self._for_run else "--redis-", [x for x, *_ in self._findings if x.fails]
        yield from self._some(self._without_effect())
        for matched, *_ in self._findings[:1]:
            if matched.function:
                yield f"To accept a finding, add `{COMMENT.format(matched.rule)}` to the reported line."
            else:
                yield f"To accept these findings, use {prefix}baseline FILE with {prefix}baseline-update."
            yield from [] if self._for_run else ["To leave a test out, mark it with redis_no_bug_search."]
        if any(matched.rule in _OF_CACHES for matched, *_ in self._findings):
            yield f"If the keys are only a cache, declare them with {prefix}cache-keys PATTERN."
        if any(
            matched.level == Level.WARNING.value and _heading(matched) in self.failures for matched in failing
        ):
            yield (
                f"Warnings fail this run, because of {self._strict_option}."
                f" To fail only on errors, pass {prefix}fail-on=error."
            )

    def _without_effect(self) -> list[str]:
        """A message for each ignore comment and cache pattern that is wrong or was not used."""
        results = self._results
        messages = sorted(results.wrong_comments)
        if not results.chosen:  # The replay of one point says nothing about the rest of the suite.
            return messages
        for pattern in sorted(results.cache_patterns - results.used_cache_patterns):
            messages.append(
                f"The cache pattern `{pattern}` matches no key in this run."
                " It must match the whole key, including any prefix."
            )
        for line, rule in sorted(results.comments - results.used_comments):
            messages.append(
                f"{line}: the ignore comment has no effect, because this run found no {rule} there."
            )
        return messages

    def _summary(self) -> str:
        results = self._results
        sentences = [self._findings_text(), self._points_text()]
        if results.functions:
            sentences.append(str(Functions.of(results)))
        if is_out_of_time(results):
            sentences.append("The time ran out")
        elif results.is_interrupted:
            sentences.append("The search was interrupted")
        elif results.tried and not results.errors:
            sentences.append("Finished in time")
        return ". ".join(sentences) + "."

    def _findings_text(self) -> str:
        levels = Counter(matched.level for matched, *_ in self._findings)
        text = f"{counted(levels['error'], 'error')} and {counted(levels['warning'], 'warning')}"
        if self._known:
            text += f"; {len(self._known)} more in the baseline"
        if self._ignored:
            text += f"; {len(self._ignored)} ignored by comments"
        return text

    def _points_text(self) -> str:
        results = self._results
        text = f"{results.tried} of {counted(results.points, 'point')} tried"
        if not self._for_run:
            text += f" in {counted(results.tests, 'test')}"
        if not results.left_out:
            return text
        shown = results.left_out.most_common(None if self._is_verbose else _MOST_LEFT_OUT)
        reasons = [f"{count} {reason}" for reason, count in shown]
        if rest := results.left_out.total() - sum(count for _, count in shown):
            reasons.append(f"{rest} for other reasons")
        return f"{text}; left out: {', '.join(reasons)}"

    def _as_json(self) -> dict[str, Any]:
        results = self._results
        lists = {"findings": self._findings, "flaky": self._flaky, "known": self._known}
        lists |= {"dismissed": _grouped(self._dismissed), "ignored": self._ignored}
        copied = ("tests", "points", "tried", "breaks", "retries", "not_reached", "left_out")
        return {
            **{name: list(map(self._described, groups)) for name, groups in lists.items()},
            "failed": [matched.point for matched_runs in self._findings for matched in matched_runs],
            **{name: getattr(results, name) for name in (*copied, "errors", "unrepeatable")},
            "unchecked": [dict(zip(_OF_UNCHECKED, each, strict=True)) for each in results.unchecked],
            "functions": Functions.of(results)._asdict(),
            "out_of_time": is_out_of_time(results),
            "without_effect": self._without_effect(),
            "not_applicable": [
                kind for kind in dict.fromkeys(results.chosen) if kind not in results.possible
            ],
        }

    def _described(self, matched_runs: Finding) -> dict[str, Any]:
        return {
            **{name: getattr(matched_runs[0], name) for name in _PUBLIC},
            "also_at": _sites_of(matched_runs)[1:],
            "replay": self._replay(matched_runs[0]),
            "runs": [
                {"test": each.test, "point": each.point, "site": each.site, "entry": each.entries[0]}
                for each in matched_runs
            ],
        }


def _grouped(matched_runs: Iterable[MatchedRun]) -> list[Finding]:
    """Errors come first, in the order of the rules."""
    groups: dict[str, Finding] = {}
    for matched in sorted(
        matched_runs,
        key=lambda matched: (matched.level, not matched.fails, not matched.is_confirmed, matched.effort),
    ):
        groups.setdefault(matched.group, []).append(matched)
    return sorted(
        groups.values(), key=lambda each: (each[0].level, [*RULES].index(each[0].rule), _padded(each[0].site))
    )


def _sites_of(matched_runs: Finding) -> list[str]:
    return list(dict.fromkeys(site for matched in matched_runs for site in (matched.site, matched.call_site)))


def _padded(site: str) -> str:
    path, _, line = site.rpartition(":")
    return f"{path}:{line:>6}"


def _heading(matched: MatchedRun) -> str:
    rule = RULES[matched.rule]
    place = f" at {matched.site}{f', in {matched.function}' if matched.function else ''}"
    if rule.is_general:
        cause = matched.group.removeprefix(rule.name).strip()
        place = cause and f" with {cause}"
    return f"{matched.level} {rule.name}: {rule.title}{place}"


def _events(matched: MatchedRun) -> list[str]:
    if matched.point.startswith(Fault.OUTAGE.kind):
        return []  # Their times would mislead, because the client's pauses were skipped.
    _request, *events = matched.story or [""]
    return [line.strip() for line in events if not line.endswith(" is stopped")]


def _result(matched: MatchedRun) -> str:
    lines = [line[:_WIDTH] + "..." * (len(line) > _WIDTH) for line in _shortened(matched.text.splitlines())]
    return "\n".join([f"fails at {matched.line}", *lines] if matched.line else lines)


def _shortened(lines: list[str]) -> list[str]:
    half = _MOST_LINES // 2
    return lines if len(lines) <= _MOST_LINES else [*lines[:half], "...", *lines[1 - half :]]
