"""Turns the verdicts on a run into a case of the report."""

from __future__ import annotations

from pyredis_cluster.deployment.events.request_texts import request_text, word_text
from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.faults import Fault, When
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.judge.rules.rule import Level, Match, Rule
from pyredis_cluster.finders.plan.steps import Step
from pyredis_cluster.finders.project import Place
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Listener, Sent
from pyredis_cluster.finders.report import known
from pyredis_cluster.finders.report.ignore_comments import IgnoreComments
from pyredis_cluster.finders.report.interleavings import race_text
from pyredis_cluster.finders.report.results import MatchedRun
from pyredis_cluster.finders.report.texts import RESENT, condition_of, quoted, sent_text
from pyredis_cluster.finders.report.timeline import short_story


def matched_run_of(
    step: Step,
    evidence: Evidence,
    matches: list[tuple[Rule, Match]],
    baseline: Baseline,
    comments: IgnoreComments,
    *,
    is_strict: bool,
) -> MatchedRun:
    """Describe the most serious match that is new to the user. If the search `is_strict`, warnings fail."""

    def standing(found: tuple[Rule, Match]) -> tuple[bool, bool, bool]:
        rule, match = found
        lines = [x.line for x in (match.place, match.call_site, match.later_site) if x] or [step.site]
        is_ignored = comments.ignore(rule.name, lines)
        is_error = rule.level is Level.ERROR and match.is_proven
        return is_ignored, known.is_listed(baseline, step, evidence, rule, match), not is_error

    matches = sorted(matches, key=standing)
    (rule, match), run = matches[0], evidence.run
    place, failure = match.place or Place(step.site, step.function), match.failure or run.failure
    (is_ignored, is_listed, _), is_excused = standing(matches[0]), known.is_excused(baseline, rule, evidence)
    level = Level.WARNING if (is_excused or not match.is_proven) and rule.level is Level.ERROR else rule.level
    fails = level is Level.ERROR or (is_strict and level is Level.WARNING and not is_excused)
    is_general = rule.is_general or level is Level.DISMISSED
    condition = condition_of(run, with_line=place.line != evidence.hit.caller.line)
    return MatchedRun(
        group=f"{rule.name} {match.cause or place.function * (not is_general)}",
        is_ignored=is_ignored,
        is_known=is_listed and level is not Level.DISMISSED,
        needs_proof=fails and not (is_listed or is_ignored) and step.needs_run,
        rule=rule.name,
        level=level.value,
        fails=fails,
        outcome=rule.outcome or _outcome_of(evidence),
        site=place.line,
        call_site=(match.call_site or place).line,
        exception=quoted(run, failure.headline) if failure and (failure.kind or failure.last_error) else "",
        function=place.function.partition("::")[2],
        entries=[known.entry_of(step, *found) for found in matches],
        superseded=known.old_entry(step),
        test=step.test.name,
        point=str(step.point.with_exact_name()),
        condition=condition + RESENT * bool(evidence.client_repeats),
        text=quoted(run, failure.text) if failure is not None else "",
        line=failure.line if failure is not None else "",
        seen=quoted(run, match.template.format(*map(_fact_text, match.facts))).splitlines(),
        story=short_story(run.injection.events),
        advice=match.advice or rule.advice,
        effort=[
            list(Fault).index(step.point.fault),
            run.injection.when is not When.BEFORE,
            len(run.requests),
        ],
        shows_in_test=failure is not None and rule.shows_in_test,
    )


def _fact_text(fact: object) -> str:
    match fact:
        case Race():
            return race_text(fact)
        case Sent():
            return f"`{sent_text(fact)}`"
        case Listener():
            return f"`{request_text(list(fact.request))}`"
        case Failure():
            return fact.headline
        case _:
            return word_text(fact) if isinstance(fact, bytes) else str(fact)


def _outcome_of(evidence: Evidence) -> str:
    failure = evidence.run.failure
    if not evidence.ends_with(Verdict.WRONG_RESULT) and evidence.changes_again(evidence.client_repeats):
        return "applied_twice"
    return (
        "error"
        if failure is None or failure.verdict is Verdict.CLIENT_ERROR
        else failure.verdict.name.lower()
    )
