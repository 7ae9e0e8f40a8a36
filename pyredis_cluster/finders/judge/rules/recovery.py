"""The rules for clients that do not get back to work after a fault."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.evidence import Evidence, absent_in
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.project import Place
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import Break, Listener, Run, Sent
from pyredis_cluster.finders.values import ErrorReply
from pyredis_cluster.protocol.glob import glob_match

_NOSCRIPT: Final = ErrorReply("NOSCRIPT")
_READONLY: Final = ErrorReply("READONLY")
_UNEXPLAINED: Final = ("unexpected_error", "wrong_result", "command_failed", "no_recovery")


@rule(Level.ERROR, "a script is not loaded again", Fault.SCRIPT_FLUSH.advice, "error", formerly=_UNEXPLAINED)
def lost_script(evidence: Evidence) -> Match | bool:
    """The server answers NOSCRIPT, as after a restart, and the client does not send the script."""
    run, later = evidence.run, evidence.later
    refused = next((sent for sent in later if sent.reply == _NOSCRIPT and sent.ending), None)
    if refused is None or evidence.fault.has(Trait.OF_CALL) or run.is_allowed:
        return False
    if call := run.call_of(refused):
        nearby = list(call.requests)
    else:  # A later test may load the script for a client of its own.
        own = [sent for sent in run.requests if sent.connection == refused.connection]
        nearby = own[max(own.index(refused) - 1, 0) :]
    sha = refused.words[0][1].lower()
    is_loaded = any(x.command.startswith("script-") and sha in (x.reply, *x.words[0]) for x in nearby)
    is_usual = evidence.twin is not None and evidence.twin.reply == _NOSCRIPT
    if is_loaded or is_usual or _is_accepted_later(refused, run):
        return False
    if evidence.fault.has(Trait.SLOW) and call is None:
        return False  # The test may have timed out meanwhile.
    place = Place(*refused.caller.in_packages[-1]) if refused.caller.in_packages else refused.caller.place
    cause = place.line.rpartition(":")[0] if place else "all scripts"
    return Match(
        "{} got NOSCRIPT, and the script was not loaded",
        (refused,),
        place,
        cause,
        call_site=refused.caller.place,
        is_proven=call is None or run.failure is not None,  # The call may have done without the script.
    )


@rule(
    Level.ERROR,
    "writes keep going to a demoted primary",
    Fault.READONLY.advice,
    "error",
    formerly=_UNEXPLAINED,
)
def demoted_primary(evidence: Evidence) -> Match | bool:
    """A write is refused with READONLY, and the client sends further writes on the same connection."""
    if evidence.run.is_allowed or any(sent.reply == _READONLY for sent in evidence.normal.requests):
        return False
    refused = [sent for sent in evidence.later if sent.reply == _READONLY and not sent.is_pipelined]
    own = [sent for sent in refused if sent.connection == refused[0].connection]
    if len(own) < 2 or _is_accepted_later(own[-1], evidence.run):
        return False
    return Match(
        "{} writes in a row got READONLY, the last of them {}", (len(own), own[-1]), cause="the client"
    )


def _is_accepted_later(refused: Sent, run: Run) -> bool:
    return any(
        x.digest == refused.digest and x.reply != refused.reply for x in run.requests[refused.number :]
    )


@rule(
    Level.ERROR,
    "a listener does not reconnect",
    "After a connection error, subscribe or wait again, with no limit on the attempts.",
    "not_back",
)
def dead_listener(evidence: Evidence) -> Match | bool:
    """A subscriber, or a consumer in a command such as BLPOP, stops listening, and its caller is not told.

    It is a warning if its thread or task survives the error, and so may still reconnect.
    """
    absent, breaks, patient = evidence.absent, evidence.run.breaks, evidence.follow_up
    if not absent or evidence.failure is None or evidence.is_told or evidence.ends_with(Verdict.CLIENT_ERROR):
        return False
    if evidence.fault.has(Trait.SILENT) and not breaks:
        return False
    if patient is not None and not (patient.failure and absent_in(patient)):
        return False
    # Without calls, a listener may be gone because its test has failed. Then nothing more is sent to it.
    run = patient or evidence.run
    later = run.requests[run.hit.number :] if run.hit else ()
    is_missed = any(_is_meant_for(listener, sent) for listener in absent_in(run) for sent in later)
    if not (is_missed or evidence.normal.calls):
        return False
    # The same fault may have broken other connections, whose handlers are not to blame.
    own = max(breaks, key=lambda each: (each.is_fatal, each.call.is_root), default=None)
    place = own.handler or own.call.place if own else None
    seen = "\n".join(["the client that waited in {} has stopped listening"] * len(absent))
    cause = "" if place else absent[0].request[0].decode().upper()
    return Match(seen, tuple(absent), place, cause, is_proven=_has_given_up(own, evidence.normal))


def _has_given_up(broken: Break | None, normal: Run) -> bool:
    """Whether a listener that has met this error will neither come back nor report it."""
    if broken is None:  # A forked process may have exited with an error, which is not recorded.
        return not normal.calls or all(normal.call_of(sent) for sent in normal.requests if sent.keys)
    # A thread that survives the error may just pause for longer than the search waits.
    return broken.is_fatal or not (broken.call.is_root or broken.may_yet_be_raised)


def _is_meant_for(listener: Listener, sent: Sent) -> bool:
    channels = [words[1] for words in sent.words if words[0].lower().endswith(b"publish")]
    names = channels if listener.is_subscriber else sent.after if sent.has_written else ()
    return any(
        name == awaited or glob_match(awaited, name) for name in names for awaited in listener.request[1:]
    )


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
    if "NoScriptError" in relapse.classes:
        return False  # That is the cause which `lost_script` reports.
    if control is not None and (control.failure is not None or not control.keeps_connections):
        return False
    # A wrong result may only mean that the first call has used up part of a fixture.
    is_telling = (
        evidence.run.second_call.has_lost_listener
        or relapse.is_of_connection
        or relapse.verdict is not Verdict.WRONG_RESULT
    )
    return bool(is_telling) and Match(cause=relapse.kind, failure=relapse)
