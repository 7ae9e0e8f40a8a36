"""The rules for mistakes in the code that handles a connection error."""

from __future__ import annotations

from collections import Counter

from pyredis_cluster.finders.faults import BROKEN, IDEMPOTENT, Trait
from pyredis_cluster.finders.judge.advice import POPPED, has_lost_element
from pyredis_cluster.finders.judge.evidence import Evidence, lasting_writes
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import Call, Sent


@rule(
    Level.ERROR,
    "the handler misses the client's error",
    "Catch redis.ConnectionError. It is not a subclass of Python's built-in ConnectionError.",
    "error",
)
def wrong_except(evidence: Evidence) -> Match | bool:
    """`except ConnectionError` misses the client's error, because it names Python's built-in class."""
    places = [each.missed_handler for each in evidence.run.breaks if each.missed_handler]
    return bool(places) and Match("`except ConnectionError` did not catch the error", place=places[0])


@rule(Level.ERROR, "the error handling crashes", "Fix the code that runs after the error, and test it.")
def broken_handler(evidence: Evidence) -> Match | bool:
    """After a connection error, the application crashes with an error such as AttributeError or TypeError."""
    for broken in evidence.run.breaks:
        if (error := broken.call.crash) is not None and not evidence.run.is_allowed:
            return Match("the call raised {}", (error,), error.slip)
    return False


@rule(Level.ERROR, "a write is applied twice", IDEMPOTENT, "applied_twice")
def applied_twice(evidence: Evidence) -> Match | bool:
    """The application repeats a write whose reply was lost, and both attempts change the data."""
    if not evidence.fault.has(Trait.UNANSWERED) or not evidence.changes_again(evidence.own_repeats):
        return False
    handlers = [each.handler.function for each in evidence.run.breaks if each.handler]
    seen = "the application sent the request again, and it changed the data again"
    return Match(seen, cause="".join(handlers[:1]), advice=POPPED * has_lost_element(evidence))


@rule(Level.ERROR, "an error is swallowed and work is lost", BROKEN, "wrong_result")
def swallowed_error(evidence: Evidence) -> Match | bool:
    """A call returns normally after a connection error, although a write or a popped element is lost.

    The test must notice the loss. Logging the error does not tell the caller. Writes to a cache do not count.
    It is an error if a queue loses an element and the call returns its usual result, and otherwise a warning.
    """
    for broken in evidence.swallowed:
        call, usual = broken.call, evidence.twin_of(broken.call)
        if usual is None or not (call.has_ended or evidence.ends_with(Verdict.NO_END)):
            continue
        place = broken.handler or call.place
        is_silent = not (evidence.has_other_result(call) or broken.may_yet_be_raised)
        if call is evidence.call and has_lost_element(evidence):
            return Match(
                "the element of {} is lost", (evidence.hit,), place, advice=POPPED, is_proven=is_silent
            )
        done = Counter(sent.command for sent in call.requests if sent.has_written)
        done.update(
            sent.command for sent in lasting_writes(call, evidence.caches) if _is_published(evidence, sent)
        )
        lasting = {sent.number for sent in lasting_writes(usual, evidence.caches)}
        for sent in (each for each in usual.requests if each.has_written or each.number in lasting):
            done[sent.command] -= 1
            if done[sent.command] < 0 and sent.number in lasting:
                seen = "no error reached the caller, but {} did not run"
                return Match(seen, (sent,), place, is_proven=is_silent and _queues_work(sent, usual))
    return False


def _is_published(evidence: Evidence, sent: Sent) -> bool:
    return not sent.has_written and (sent is not evidence.hit or evidence.fault.has(Trait.UNANSWERED))


def _queues_work(sent: Sent, call: Call) -> bool:
    is_push = any(words[0].lower().endswith((b"push", b"xadd")) for words in sent.words)
    return is_push and any(state and not state.has_ttl for state in map(call.after.get, sent.after))
