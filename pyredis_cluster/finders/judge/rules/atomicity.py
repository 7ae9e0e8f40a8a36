"""The rules for requests that should have been one, and for writes that lose a TTL."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.advice import fix_for
from pyredis_cluster.finders.judge.blame import call_site_of, line_to_change
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lost_data import losses
from pyredis_cluster.finders.judge.races import race_in
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Effect, Sent

_NEAR: Final = 3
"""If calls are unknown, a TTL belongs to a write only if it follows within so many requests."""


def _between(first: Sent, second: Sent, template: str, *facts: object, **details: Any) -> Match:
    callers = first.caller, second.caller
    place = line_to_change(*callers)
    cause = "" if place else " ".join(map(shape_of, first.keys[:1]))
    sites = {"call_site": call_site_of(*callers), "later_site": call_site_of(second.caller, first.caller)}
    return Match(template, facts, place, cause, **details | sites)


@rule(Level.ERROR, "race condition", "Use one atomic command, WATCH with MULTI, or a script.", "wrong_result")
def race_condition(evidence: Evidence) -> Iterator[Match]:
    """Two overlapping calls produce a result that is impossible when they run one after the other.

    It is a warning if no write is lost and nothing is handed out twice.
    """
    for race in filter(None, (race_in(overlap, evidence.caches) for overlap in evidence.run.overlaps)):
        is_proven = race.is_harmful and not race.overlap.shares_state
        yield _between(race.first, race.second, "{}", race, advice=fix_for(race), is_proven=is_proven)


@rule(Level.ERROR, "a crash loses data", "Do both writes in one MULTI or script.", "wrong_result")
def lost_data(evidence: Evidence) -> Iterator[Match]:
    """A call removes data with one request, and stores it with a later one. Caches do not count."""
    if evidence.fault is not Fault.APP_CRASH:
        return
    is_traced = evidence.is_traced
    for remover, storer, key, element in losses(
        evidence.call, evidence.normal_call, evidence.caches, knows_call=is_traced
    ):
        seen = ("{0} of {1}" if element else "{1}") + " is lost: {2} has run, but {3} has not"
        is_move = remover.command.endswith(("lpop", "rpop")) and storer.command.endswith("push")
        advice = "Move the element with LMOVE." * is_move
        yield _between(
            remover, storer, seen, element, key, remover, storer, advice=advice, is_proven=is_traced
        )


@rule(
    Level.ERROR,
    "a key loses its TTL",
    "Set the value and its TTL together: in one command, MULTI or a script.",
    "lost_ttl",
    shows_in_test=False,
)
def lost_ttl(evidence: Evidence) -> Iterator[Match]:
    """A call writes a key and sets its TTL with a later request. The fault comes in between.

    It is a warning if both are in one pipeline, which a broken connection rarely splits.
    """
    if evidence.is_cut_short or evidence.fault is Fault.EXPIRY:
        return
    call, late = evidence.call, dict(_late_ttls(evidence))
    for key, state in call.after.items():
        if _is_permanent(state) and (requests := late.get(evidence.twin_keys[key])):
            between = evidence.normal.requests[requests[0].number : requests[1].number]
            is_proven = not all(sent.is_pipelined for sent in between)
            yield _between(*requests, "{} is left without a TTL", key, is_proven=is_proven)


def _late_ttls(evidence: Evidence) -> Iterator[tuple[bytes, tuple[Sent, Sent]]]:
    """Yield the keys that the normal call writes without a TTL, with that write and the one that sets it."""
    call, twin = evidence.normal_call, evidence.twin
    writes: dict[bytes, Sent] = {}
    for sent in call.requests:
        is_near = evidence.is_traced or (twin and abs(sent.number - twin.number) <= _NEAR)
        sets_ttl = any(b"expire" in words[0].lower() for words in sent.words)
        for key, state in sent.after.items() if sent.has_written and is_near else ():
            if _is_permanent(state) and not _is_permanent(sent.before[key]):
                writes[key] = sent
            elif state and state.has_ttl and key in writes and (sets_ttl or evidence.is_traced):
                write = writes.pop(key)
                if not (_is_permanent(call.after[key]) or _is_permanent(call.before[key])):
                    yield key, (write, sent)


def _is_permanent(state: KeyState | None) -> bool:
    return state is not None and not state.has_ttl


@rule(
    Level.ERROR,
    "a write removes a key's TTL",
    "Pass KEEPTTL or a new TTL to SET. To remove a TTL on purpose, send PERSIST first.",
    "lost_ttl",
)
def removed_ttl(evidence: Evidence) -> Match | bool:
    """A command such as SET overwrites a key that had a TTL before the call, so the key never expires."""
    hit, call = evidence.hit, evidence.call
    for key in hit.before if evidence.fault is Fault.NO_FAULT else ():
        olds = [hit.before[key], call.before[key]] if evidence.is_traced else [hit.before[key]]
        if (
            all(old and old.has_ttl for old in olds)
            and _is_permanent(hit.after[key])
            and _is_permanent(call.after[key])
        ):
            # A package may have been asked for a key without a TTL.
            return Match(
                "{} no longer has a TTL", (key,), is_proven=evidence.is_traced and not hit.caller.in_packages
            )
    return False


@rule(
    Level.ERROR,
    "a key expires between a check and its use",
    Fault.EXPIRY.advice,
    "wrong_result",
    shows_in_test=False,
    formerly=("wrong_result", "lost_ttl", "command_failed"),
)
def expiry_race(evidence: Evidence) -> Match | bool:
    """A call reads a key, which then expires. The call crashes, or recreates part of it without a TTL."""
    hit, call, twin = evidence.hit, evidence.call, evidence.twin
    earlier = [sent for sent in reversed(call.requests) if sent.number < hit.number and sent.before]
    check = max(earlier, key=lambda sent: not sent.before.keys().isdisjoint(hit.keys), default=None)
    if evidence.fault is not Fault.EXPIRY or twin is None or check is None or check.effect is not Effect.READ:
        return False
    checked = [key for key, state in check.before.items() if state and state.has_ttl]
    if checked and call.crash and not evidence.normal_call.crash:
        return _between(check, hit, "after {}, the call raised {}", check, call.crash)
    for key in filter(hit.after.__contains__, checked):
        now, usual = call.after[key], twin.after.get(evidence.twin_keys[key])
        if now and usual and usual.has_ttl and _is_permanent(now) and _is_permanent(hit.after[key]):
            # After other work, a hash is more likely saved as a whole, and its TTL may not matter.
            is_partial = now.type == "string" or (now.size < usual.size and check is earlier[0])
            seen = "after {}, {} is created again without a TTL"
            return _between(check, hit, seen, check, key, is_proven=is_partial and evidence.is_traced)
    return False


@rule(
    Level.WARNING,
    "a lock stays taken",
    "Give the lock a TTL in the same command: SET NX EX.",
    "lock_left",
    shows_in_test=False,
)
def stuck_lock(evidence: Evidence) -> Match | bool:
    """A call keeps a lock that it normally releases, and the lock has no TTL."""
    call, usual = evidence.call, evidence.normal_call.after
    for claim in () if evidence.is_cut_short else call.requests:
        for key in (
            claim.after
            if claim.is_claim and claim.has_written and claim.number <= evidence.hit.number
            else ()
        ):
            name = evidence.twin_keys[key]
            if _is_permanent(call.after[key]) and name in usual and usual[name] is None:
                return _between(claim, claim, "{} stays taken forever", key)
    return False
