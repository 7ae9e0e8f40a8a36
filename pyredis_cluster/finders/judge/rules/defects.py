"""The errors for which the records name the mistake. No warning or dismissal overrides them."""

from __future__ import annotations

import re
from collections import Counter
from typing import Final

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.callers import common_place
from pyredis_cluster.finders.faults import BROKEN, IDEMPOTENT, Fault, Trait
from pyredis_cluster.finders.judge.advice import POPPED, fix_for, has_lost_element
from pyredis_cluster.finders.judge.evidence import Evidence, absent_in, lasting_writes
from pyredis_cluster.finders.judge.lost_data import losses
from pyredis_cluster.finders.judge.races import race_in
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.project import Place
from pyredis_cluster.finders.record.failures import (
    Verdict,
)
from pyredis_cluster.finders.record.runs import Call, Sent

_NEAR: Final = 3
"""If calls are unknown, so many requests before and after the fault count as one call."""
_is_lock_name = re.compile(rb"(?<![a-z])(?:lock|mutex|lease)", re.I).search


@rule(Level.ERROR, "race condition", "Use one atomic command, WATCH with MULTI, or a script.", "wrong_result")
def race_condition(evidence: Evidence) -> Match | bool:
    """Two overlapping calls produce a result that is impossible when they run one after the other."""
    if (race := evidence.run.overlap and race_in(evidence.run.overlap)) is None:
        return False
    return Match(
        "{}",
        (race,),
        common_place(race.first.caller, race.second.caller),
        advice=fix_for(race),
        is_proven=race.is_harmful,
    )


@rule(Level.ERROR, "a crash loses data", "Do both writes in one MULTI or script.", "wrong_result")
def lost_data(evidence: Evidence) -> Match | bool:
    """A call removes data with one request, and stores it with a later one. Caches do not count."""
    if evidence.fault is not Fault.APP_CRASH:
        return False
    for remover, storer, key, element in losses(
        evidence.call, evidence.normal_call, knows_call=evidence.normal_call.place is not None
    ):
        seen = ("{0} of {1}" if element else "{1}") + " is lost: {2} has run, but {3} has not"
        is_move = remover.command.endswith(("lpop", "rpop")) and storer.command.endswith("push")
        move = "Move the element with LMOVE." * is_move
        return Match(
            seen, (element, key, remover, storer), common_place(remover.caller, storer.caller), advice=move
        )
    return False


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


@rule(
    Level.ERROR,
    "a key loses its TTL",
    "Set the value and its TTL together: in one command, MULTI or a script.",
    "lost_ttl",
    shows_in_test=False,
)
def lost_ttl(evidence: Evidence) -> Match | bool:
    """A call leaves a key without the TTL that it has after the same call in a normal run."""
    if evidence.is_cut_short:
        return False
    setters, lasting = _ttl_setters(evidence), _newly_lasting(evidence)
    for sent in _near(evidence, evidence.call, evidence.hit):
        for key in filter(lasting.__contains__, sent.after if sent.has_written else ()):
            if setter := setters.get(evidence.twin_keys[key]):
                place = common_place(sent.caller, setter.caller)
                return _at_key(place, key, "is left without a TTL")
    return False


def _ttl_setters(evidence: Evidence) -> dict[bytes, Sent]:
    """For each key that the normal call leaves to expire, the first request after which it has a TTL."""
    call = evidence.normal_call
    lasting = {key for key, state in call.after.items() if state and not state.has_ttl}
    return {
        key: sent
        for sent in reversed(_near(evidence, call, evidence.twin))
        if sent.has_written or evidence.fault is Fault.EXPIRY
        for key, state in sent.after.items()
        if state and state.has_ttl and key not in lasting
    }


def _newly_lasting(evidence: Evidence) -> set[bytes]:
    """The keys that have no TTL after the faulted call, but were missing or had one before it."""
    call = evidence.call
    old, new = ({key for key, x in each.items() if x and not x.has_ttl} for each in (call.before, call.after))
    # A key that has expired before the call first uses it is only another input.
    used = {key for sent in call.requests if sent.number < evidence.hit.number for key in sent.before}
    expired = new if evidence.fault is Fault.EXPIRY else evidence.run.injection.expired
    return new - old - (expired - used)


def _near(evidence: Evidence, call: Call, fault: Sent | None) -> list[Sent]:
    if evidence.knows_calls:
        return list(call.requests)
    return [each for each in call.requests if fault and abs(each.number - fault.number) <= _NEAR]


@rule(
    Level.ERROR,
    "a lock stays taken",
    "After a failed SET NX, check whether the key has your own token. A TTL limits the damage.",
    "lock_left",
    shows_in_test=False,
)
def stuck_lock(evidence: Evidence) -> Match | bool:
    """A call keeps a lock that it normally releases, or takes a lock and believes that it has failed to."""
    call, hit, usual = evidence.call, evidence.hit, evidence.normal_call.after
    claims = {
        sent.keys[0]: sent for sent in call.requests if sent.is_claim and sent.has_written and sent.after
    }
    # A TTL is all that can help a client which knows of the failure.
    has_noticed = (
        bool(evidence.run.breaks or call.error) or evidence.is_told or evidence.ends_with(Verdict.EXIT_CODE)
    )
    has_noticed |= evidence.fault is Fault.APP_CRASH
    for key, claim in claims.items():
        state, name = call.after[key], evidence.twin_keys[key]
        if state is None or claim.number > hit.number:  # The lock was released, or rightly taken again.
            continue
        is_released = name in usual and usual[name] is None
        is_unaware = claim is hit and evidence.is_resent and evidence.failure is not None
        is_lock = is_released or _is_lock_name(key) or _is_lock_name(claim.caller.function.encode())
        is_excused = evidence.is_cut_short or (state.has_ttl and has_noticed)
        if (is_released and not is_excused) or (is_lock and is_unaware):
            end = "until it expires" if state.has_ttl else "forever"
            advice = "" if state.has_ttl else "Give the lock a TTL in the same command: SET NX EX."
            return _at_key(claim.caller.place, key, f"stays taken {end}")._replace(advice=advice)
    return False


def _at_key(place: Place | None, key: bytes, text: str) -> Match:
    return Match("{} " + text, (key,), place, place.function if place else shape_of(key))


@rule(Level.ERROR, "a write is applied twice", IDEMPOTENT, "applied_twice")
def applied_twice(evidence: Evidence) -> Match | bool:
    """The application repeats a write whose reply was lost, and both attempts change the data."""
    if not evidence.fault.has(Trait.UNANSWERED) or not evidence.changes_again(evidence.own_repeats):
        return False
    handlers = [each.handler.function for each in evidence.run.breaks if each.handler]
    seen = "the application sent the request again, and it changed the data again"
    return Match(seen, cause="".join(handlers[:1]), advice=POPPED * has_lost_element(evidence))


@rule(
    Level.ERROR,
    "a listener does not reconnect",
    "After a connection error, subscribe or wait again, with no limit on the attempts.",
    "not_back",
)
def dead_listener(evidence: Evidence) -> Match | bool:
    """A subscriber, or a consumer in a command such as BLPOP, stops listening, and its caller is not told."""
    absent, breaks, patient = evidence.absent, evidence.run.breaks, evidence.follow_up
    if not absent or evidence.failure is None or evidence.is_told or evidence.ends_with(Verdict.CLIENT_ERROR):
        return False
    if evidence.fault.has(Trait.SILENT) and not breaks:
        return False
    if patient is not None and not (patient.failure and absent_in(patient)):
        return False
    place = breaks[0].handler or breaks[0].call.place if breaks else None
    seen = "\n".join(["the client that waited in {} has stopped listening"] * len(absent))
    return Match(seen, tuple(absent), place, "" if place else absent[0].request[0].decode().upper())


@rule(
    Level.ERROR,
    "the application does not recover",
    "After an error, drop the connection and any cached address of the server.",
    "no_recovery",
    shows_in_test=False,
)
def no_recovery(evidence: Evidence) -> Match | bool:
    """The fault is over, but the test still fails or hangs when it is called again with the same clients."""
    relapse = evidence.run.second_call.failure
    control = evidence.follow_up.second_call if evidence.follow_up else None
    if relapse is None or evidence.failure is None:
        return False
    if control is not None and (control.failure is not None or not control.keeps_connections):
        return False
    # A wrong result may only mean that the first call has used up part of a fixture.
    is_telling = (
        evidence.run.second_call.has_lost_listener
        or relapse.is_of_connection
        or relapse.verdict is not Verdict.WRONG_RESULT
    )
    return bool(is_telling) and Match(cause=relapse.kind, failure=relapse)


@rule(Level.ERROR, "an error is swallowed and work is lost", BROKEN, "wrong_result")
def swallowed_error(evidence: Evidence) -> Match | bool:
    """A call returns normally after a connection error, although a write or a popped element is lost.

    The test must notice the loss. Logging the error does not tell the caller. Writes to a cache do not count.
    """
    for broken in evidence.swallowed:
        call, usual = broken.call, evidence.twin_of(broken.call)
        if usual is None or not (call.has_ended or evidence.ends_with(Verdict.NO_END)):
            continue
        place = broken.handler or call.place
        if call is evidence.call and has_lost_element(evidence):
            return Match("the element of {} is lost", (evidence.hit,), place, advice=POPPED)
        done = Counter(sent.command for sent in call.requests if sent.has_written)
        done.update(sent.command for sent in lasting_writes(call) if _is_published(evidence, sent))
        lasting = {sent.number for sent in lasting_writes(usual)}
        for sent in (each for each in usual.requests if each.has_written or each.number in lasting):
            done[sent.command] -= 1
            if done[sent.command] < 0 and sent.number in lasting:
                return Match("no error reached the caller, but {} did not run", (sent,), place)
    return False


def _is_published(evidence: Evidence, sent: Sent) -> bool:
    return not sent.has_written and (sent is not evidence.hit or evidence.fault.has(Trait.UNANSWERED))
