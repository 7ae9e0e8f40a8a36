"""The warnings: risks that come with the client or its settings, and that all its users share."""

from __future__ import annotations

import re
from collections import Counter

from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.comparison import leaves_of
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.last_error import reads_like_break

_is_reload = re.compile(r"evalsha\S* script-load|script-exists").search


@rule(
    Level.WARNING,
    "the client does not notice a silent connection",
    "Set timeouts for reading and connecting.",
    is_general=True,
    is_routine=True,
)
def no_timeout(evidence: Evidence) -> Match | bool:
    """The network drops all packets of a connection, and the client keeps waiting on it."""
    is_waiting = evidence.ends_with(Verdict.NO_END) or (evidence.failure and evidence.absent)
    if not evidence.fault.has(Trait.SILENT) or not is_waiting or evidence.run.breaks:
        return False
    timeout_s = evidence.hit.caller.timeout_s
    if not timeout_s:
        return Match(
            advice="Set socket_timeout and socket_connect_timeout." * bool(evidence.hit.caller.client)
        )
    advice = f"socket_timeout is {timeout_s:g} s, which did not end this wait in time."
    return Match(advice=f"{advice} For a client that only listens, use TCP keepalive or a health check.")


@rule(
    Level.WARNING,
    "a restart interrupts the reload of a script",
    "The client reloads a script only once. If that rare case matters, repeat the call after NOSCRIPT.",
    is_general=True,
    is_routine=True,
)
def script_reload(evidence: Evidence) -> bool:
    """The client loads a missing script, and the server loses it again before the script is called."""
    failure, hit, requests = evidence.failure, evidence.hit, evidence.run.requests
    if failure is None:
        return False
    if evidence.fault is Fault.SCRIPT_FLUSH and any(
        x.command.startswith("script-") for x in requests[: hit.number][-2:]
    ):
        return True
    # Each attempt is the requests of one call, with the error that has ended it.
    run, later = evidence.run, evidence.later
    calls = {call for sent in later for call in (run.operation_of(sent), run.call_of(sent)) if call}
    attempts = [(call.requests, call.error) for call in calls] or [(requests[: hit.number + 1][-4:], failure)]
    return any(
        error and "NoScriptError" in error.classes and _is_reload(" ".join(x.command for x in sent))
        for sent, error in attempts
    )


@rule(
    Level.WARNING,
    "the client's own retry repeats a write or changes its reply",
    "Where that matters, make the write idempotent, or turn off the client's retries for it.",
    formerly=("stuck_lock",),
    is_general=True,
    is_routine=True,
)
def client_retry(evidence: Evidence) -> Match | bool:
    """A reply is lost, and the client library sends a write again that has already run."""
    hit, repeats = evidence.hit, evidence.client_repeats
    if evidence.fault is not Fault.LOST_WRITE and evidence.changes_again(repeats):
        return Match("the request came again, and changed the data again")
    for key in hit.after if hit.is_claim and hit.has_written and repeats else ():
        if evidence.call.after[key] and not evidence.normal_call.after.get(evidence.twin_keys[key]):
            return Match("the request came again, and was refused by the lock that it had taken itself")
    # A pipeline is sent again as a whole, whichever of its requests meets the fault.
    requests = evidence.operation.requests if evidence.operation else [hit, *repeats]
    again = {
        each.digest for each in requests if each.connection != hit.connection and each.number > hit.number
    }
    first = [each for each in requests if each.connection == hit.connection and each.digest in again]
    has_effect = any(each.has_written or each.command.endswith("publish") for each in first)
    return evidence.failure is not None and has_effect and not evidence.run.injection.listeners


@rule(
    Level.WARNING,
    "SCAN returns an element twice",
    "Where duplicates matter, collect the elements in a set.",
    is_general=True,
)
def scan_duplicate(evidence: Evidence) -> bool:
    """A scan may repeat an element while Redis resizes a table, and the client passes it on."""
    plain = evidence.follow_up
    return bool(evidence.fault is Fault.REORDERED and evidence.failure and plain and not plain.failure)


@rule(
    Level.WARNING,
    "a test relies on an order that Redis does not promise",
    "Sort the result: in the application if its callers need an order, or else in the test.",
    is_general=True,
    is_routine=True,
)
def reply_order(evidence: Evidence) -> bool:
    """A call returns the usual elements of a hash, a set or the keyspace, but in another order."""
    if evidence.fault is not Fault.REORDERED or evidence.failure is None:
        return False
    run = evidence.follow_up or evidence.run
    # A sorted set has an order, on which callers may rely.
    if run.hit is None or (call := run.call_of(run.hit)) is None or run.hit.command == "zscan":
        return False
    now, usual = call.result, evidence.normal_call.result
    return now != usual and Counter(leaves_of(now)) == Counter(leaves_of(usual))


@rule(
    Level.WARNING,
    "a connection error ends the command",
    "If the command should survive this fault, catch the error and retry.",
    is_general=True,
    is_routine=True,
)
def uncaught_disconnect(evidence: Evidence) -> bool:
    """Only under `run`: the output ends with an error about the connection that the fault has broken."""
    is_expected = evidence.fault.need is None and not evidence.has_restarted_unseen
    return is_expected and evidence.failure is not None and reads_like_break(evidence.failure.last_error)
