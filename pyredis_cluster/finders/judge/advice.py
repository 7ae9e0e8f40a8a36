"""The advice for failures whose cause no rule names."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.evidence import POPS, UNANSWERED, Evidence
from pyredis_cluster.finders.record.last_error import reads_like_break

IDEMPOTENT: Final = "Make the write idempotent, for example with an id for each operation."
BROKEN: Final = "Let the connection error reach the caller, or retry until the work is done."
_NEW_PRIMARY: Final = "Ask for the primary again after an error."
_LEASE: Final = "Give the lock a lease that outlasts a failover, and expect to lose it all the same."
_WATCHED: Final = (
    "The transaction ran twice. A WATCH loop also retries if the reply to EXEC is lost, so store an id for"
    " the operation in the transaction, and check it first."
)
POPPED: Final = "A popped element is lost with its reply. Keep it until it is done, as LMOVE and XACK allow."

_BY_ERROR: Final = {
    "NoScriptError": (
        "Send the script with EVAL after NOSCRIPT: a restart or a failover loses even one that was just"
        " loaded. If the script is a library's, repeat the call."
    ),
    "AskError": "Follow MOVED and ASK: send the request with the cluster client, not to one node.",
    "LockNotOwnedError": "A repeated release finds the lock gone, so catch this error there.",
    "ReadOnlyError": "Close the connection after READONLY, and try again.",
}
_BY_KIND: Final = {
    "lost_request": BROKEN,
    "lost_reply": "The request may have run, and a repetition gets another reply. " + IDEMPOTENT,
    "lost_write": "Send WAIT on the connection of the write, and repeat both if no replica has it.",
    "reshard": "Declare all keys of a script. Send ASKING after ASK, and retry after TRYAGAIN.",
    "stale_read": "Read your own writes from the primary.",
    "restart": BROKEN,
    "outage": "Retry for longer, in a worker forever. Treat LOADING like a lost connection.",
    "black_hole": "Close a connection after a timeout. " + BROKEN,
    "late_reply": "Close a connection whose reply you no longer wait for.",
    "readonly": _BY_ERROR["ReadOnlyError"],
    "expiry": "Do not check first and act later: use one command, MULTI or a script.",
    "race": "Use INCR, SET NX, WATCH or a script instead of GET and SET.",
    "reordered": "Sort. Scan until the cursor is 0, and collect into a set.",
    **dict.fromkeys(("kill", "failover", "dead", "frozen"), _NEW_PRIMARY),
}
_AFTER_RESTART: Final = {"evalsha": "Load scripts again after NOSCRIPT.", "subscribe": "Subscribe again."}
"""Further advice if the test uses a command with this in its name."""


def has_lost_element(evidence: Evidence) -> bool:
    """Whether the lost reply had an element that its command has removed."""
    hit = evidence.hit
    return evidence.fault in UNANSWERED and hit.has_written and hit.moment.command.endswith(POPS)


def _has_committed_again(evidence: Evidence) -> bool:
    now, usual = (
        [sent.moment.command for sent in call.requests] for call in (evidence.call, evidence.normal_call)
    )
    return (
        evidence.hit.moment.command == "exec" and "watch" in now and now.count("exec") > usual.count("exec")
    )


def advice_for(evidence: Evidence) -> str:
    """The most specific advice that is known for a failed run."""
    run, fault, failure = evidence.run, evidence.fault, evidence.failure
    assert failure is not None
    if has_lost_element(evidence):
        return POPPED
    if run.has_lock_expired and not failure.classes.isdisjoint(("AssertionError", "LockError")):
        return _LEASE
    if advice := next((text for name, text in _BY_ERROR.items() if name in failure.classes), ""):
        return advice
    if run.has_restarted_unseen and reads_like_break(failure.last_error):
        return "The server was back before the next request. Check an idle connection before use, or retry."
    if fault in UNANSWERED and _has_committed_again(evidence):
        return _WATCHED
    if fault is Fault.LOST_REPLY and not (evidence.hit.has_written and evidence.is_resent):
        return BROKEN
    commands = [sent.moment.command for sent in evidence.normal.requests if fault is Fault.RESTART]
    lost = [text for name, text in _AFTER_RESTART.items() if any(name in each for each in commands)]
    return " ".join([*lost, _BY_KIND[fault.kind]])
