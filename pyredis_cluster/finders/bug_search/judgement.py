"""Decides whether a run with a fault shows a bug."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import Enum
from typing import Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.bug_search.last_error import reads_like_break
from pyredis_cluster.finders.bug_search.plan import Step
from pyredis_cluster.finders.fault_runs.campaign import is_resent
from pyredis_cluster.finders.fault_runs.kinds import SLOW, Fault
from pyredis_cluster.finders.fault_runs.outcomes import Failure, Run, Verdict
from pyredis_cluster.finders.fault_runs.points import Sent

UNANSWERED: Final = (Fault.LOST_REPLY, Fault.LATE_REPLY)
"""The faults after which a client does not know that its request has run."""
_BREAKS: Final = ("lost_request", "lost_reply", "restart", "outage", "black_hole", "late_reply")
"""The kinds that make any client without retries raise a connection error."""
_SLIPS: Final = frozenset({"TypeError", "AttributeError", "LookupError"})
"""The errors of code that has not expected a key to be missing."""
_NEAR: Final = 3
"""So many requests before and after a fault count as one operation, if their callers are unknown."""


class Outcome(Enum):
    """What a finding shows, in the order of the report. The value is its heading."""

    WRONG_RESULT = "wrong result"
    NOT_BACK = "a waiting client never comes back"
    NO_RECOVERY = "no recovery"
    APPLIED_TWICE = "a write is applied twice"
    LOST_TTL = "a key loses its time to live"
    LOCK_LEFT = "nobody releases a lock"
    NO_END = "no end"
    ERROR = "unexpected error"
    EXIT_CODE = "the command fails"


class Judgement(NamedTuple):
    """The outcome of a run, the failure of its test if that matters, and what the servers have seen.

    `break_error` is the error that has ended a command, if that only tells of the broken connection.
    """

    outcome: Outcome
    failure: Failure | None
    seen: list[str]
    break_error: str


def judge(step: Step, run: Run) -> Judgement | None:
    """None if the run, which has reached its point, shows no bug."""
    damage = _damage(step, run)
    away = [str(waiter) for waiter in run.waiters if waiter.missing]
    outcome, failure = _of_test(step, run, is_away=bool(away))
    if damage and outcome not in (Outcome.WRONG_RESULT, Outcome.NOT_BACK, Outcome.NO_RECOVERY):
        outcome = next(iter(damage))
    if outcome is None:
        return None
    seen = [*damage.values(), *(away if outcome is Outcome.NOT_BACK else ())]
    return Judgement(outcome, failure, seen, _break_error(step, run) if outcome is Outcome.EXIT_CODE else "")


def _break_error(step: Step, run: Run) -> str:
    error = run.failure.last_error if run.failure is not None else ""
    is_expected = step.point.fault.kind in _BREAKS and not run.has_restarted_unseen
    return error if is_expected and reads_like_break(error) else ""


def _of_test(step: Step, run: Run, *, is_away: bool) -> tuple[Outcome | None, Failure | None]:
    """The outcome that the test itself shows. `is_away` tells that a waiting client has not come back."""
    failure, fault = run.failure, step.point.fault
    if failure is None or run.is_allowed:
        return None, None
    if run.has_told_of_fault:
        # A test that gives up waiting has left a client enough time, unless the fault is slow.
        if is_away and failure.verdict is not Verdict.CLIENT_ERROR and fault not in SLOW:
            return Outcome.NOT_BACK, failure
        relapse = run.relapse
        if relapse is None or not (
            is_away or relapse.is_of_connection or relapse.verdict is not Verdict.WRONG_RESULT
        ):
            return None, failure  # A wrong result may only mean that the first call has half used a fixture.
        return Outcome.NOT_BACK if is_away else Outcome.NO_RECOVERY, relapse
    if is_away and failure.verdict is not Verdict.CLIENT_ERROR:
        return Outcome.NOT_BACK, failure
    if failure.verdict in (Verdict.NO_END, Verdict.EXIT_CODE):
        return Outcome[failure.verdict.name], failure
    if _is_matter_of_time(step, run) and _SLIPS.isdisjoint(failure.classes):
        return None, failure
    return Outcome.ERROR if failure.verdict is Verdict.CLIENT_ERROR else Outcome.WRONG_RESULT, failure


def _is_matter_of_time(step: Step, run: Run) -> bool:
    """Whether keys have expired, or the client has mastered a slow fault, so that only time has passed.

    A lock that does not outlast a failover is no excuse.
    """
    fault = step.point.fault
    if fault in SLOW and (run.was_only_slow or is_resent(run, step.test.run.requests)):
        return fault is not Fault.RACE
    return fault is Fault.EXPIRY or (bool(run.expired) and not run.has_lock_expired)


def _damage(step: Step, run: Run) -> dict[Outcome, str]:
    """What the servers have seen go wrong, whether or not the test has noticed it."""
    assert run.hit is not None
    undisturbed, damage = step.test.run, {}
    is_unanswered = step.point.fault in UNANSWERED
    if is_unanswered and run.has_changed_again and is_resent(run, undisturbed.requests):
        damage[Outcome.APPLIED_TWICE] = "the request came again, and changed the data again"
    # Keys that the test has written before this call of the application are the test's business.
    call = _call_around(step.subject, undisturbed.requests)
    begin = max(run.hit.number - step.sent.number + call[0].number - 1, 0)
    until_fault = run.requests[begin : run.hit.number]
    # Random keys have other names in the run without a fault.
    pairs = zip(reversed(until_fault), reversed(undisturbed.requests[: step.sent.number]), strict=False)
    twins = {key: twin for one, other in pairs for key, twin in _paired_keys(one, other)}
    # Where calls are unknown, a time to live that comes much later may depend on work that was not done.
    reach = len(call) if step.subject.caller.origin else _NEAR
    near = [sent for sent in call if abs(sent.number - step.subject.number) <= reach]
    expiring = {key for sent in near for key in sent.expiring if undisturbed.left.get(key) is not False}
    writes = [sent for sent in run.requests[max(begin, run.hit.number - 1 - reach) :] if sent.has_written]
    for key in (key for sent in writes for key in sent.keys):
        if run.left.get(key) is False and twins.get(key, key) in expiring:
            damage.setdefault(Outcome.LOST_TTL, f"{word_text(key)} is left without a time to live")
    # A time to live is the remedy for a client that knows of the failure.
    is_told = run.has_told_of_fault or (run.failure is not None and run.failure.verdict is Verdict.EXIT_CODE)
    for key in (sent.keys[0] for sent in until_fault if sent.is_claim and sent.has_written):
        if (
            key in run.left
            and twins.get(key, key) not in undisturbed.left
            and not (run.left[key] and is_told)
        ):
            end = "until it expires" if run.left[key] else "for ever"
            damage.setdefault(Outcome.LOCK_LEFT, f"{word_text(key)} stays taken {end}")
    return damage


def _paired_keys(one: Sent, other: Sent) -> Iterable[tuple[bytes, bytes]]:
    return zip(one.keys, other.keys, strict=False) if one.moment == other.moment else ()


def _call_around(sent: Sent, requests: Sequence[Sent]) -> Sequence[Sent]:
    """The requests that one line of the test causes together with `sent`; all if lines are unknown."""
    begin, end = sent.number - 1, sent.number
    while begin and requests[begin - 1].caller.origin == sent.caller.origin:
        begin -= 1
    while end < len(requests) and requests[end].caller.origin == sent.caller.origin:
        end += 1
    return requests[begin:end]
