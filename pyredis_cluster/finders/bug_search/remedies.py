"""The advice that a report gives with each finding."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.bug_search.judgement import UNANSWERED, Judgement, Outcome
from pyredis_cluster.finders.bug_search.last_error import reads_like_break
from pyredis_cluster.finders.bug_search.plan import Step
from pyredis_cluster.finders.fault_runs.campaign import is_resent
from pyredis_cluster.finders.fault_runs.kinds import SILENT, Fault
from pyredis_cluster.finders.fault_runs.outcomes import Run

_IDEMPOTENT: Final = "Make the write idempotent, for example with an id for each operation."
_OWN_TOKEN: Final = (
    "After a failed SET NX, check whether the key has your own token. Each lock needs a time to live."
)
_BROKEN: Final = "Do not take a broken connection for an answer: raise the error, or find out what has run."
_NEW_PRIMARY: Final = "Ask for the primary again after an error."
_LEASE: Final = "Give the lock a lease that outlasts a failover, and expect to lose it all the same."
_POPPED: Final = "A popped element is lost with its reply. Keep it until it is done, as LMOVE and XACK allow."
_POPS: Final = ("pop", "popmin", "popmax")
"""The endings of the commands that remove what they return."""

_BY_ERROR: Final = {
    "NoScriptError": (
        "Send the script with EVAL after NOSCRIPT: a restart or a failover loses even one that was just"
        " loaded. If the script is a library's, repeat the call."
    ),
    "AskError": "Follow MOVED and ASK: send the request with the cluster client, not to one node.",
    "LockNotOwnedError": "A repeated release finds the lock gone, so catch this error there.",
    "ReadOnlyError": "Close the connection after READONLY, and try again.",
}
_BY_OUTCOME: Final = {
    Outcome.NOT_BACK: "After a lost or silent connection, subscribe or wait again, without limit.",
    Outcome.NO_RECOVERY: "After an error, drop the connection and what was known of the servers.",
    Outcome.APPLIED_TWICE: _IDEMPOTENT,
    Outcome.LOST_TTL: "Set the value and its time to live together: in one command, MULTI or a script.",
    Outcome.LOCK_LEFT: _OWN_TOKEN,
}
_BY_KIND: Final = {
    "lost_request": _BROKEN,
    "lost_reply": "The request may have run, and a repetition gets another reply. " + _IDEMPOTENT,
    "lost_write": "Send WAIT on the connection of the write, and repeat both if no replica has it.",
    "reshard": "Declare all keys of a script. Send ASKING after ASK, and retry after TRYAGAIN.",
    "stale_read": "Read your own writes from the primary.",
    "restart": _BROKEN,
    "outage": "Retry for longer, in a worker for ever. Treat LOADING like a lost connection.",
    "black_hole": "Close a connection after a timeout. " + _BROKEN,
    "late_reply": "Close a connection whose reply you no longer wait for.",
    "readonly": _BY_ERROR["ReadOnlyError"],
    "expiry": "Do not check first and act later: use one command, MULTI or a script.",
    "race": "Use INCR, SET NX, WATCH or a script instead of GET and SET.",
    "reordered": "Sort. Scan until the cursor is 0, and collect into a set.",
    **dict.fromkeys(("kill", "failover", "dead", "frozen"), _NEW_PRIMARY),
}
_AFTER_RESTART: Final = {"evalsha": "Load scripts again after NOSCRIPT.", "subscribe": "Subscribe again."}
"""Further advice if the test uses a command with this in its name."""


def remedy_for(judgement: Judgement, step: Step, run: Run) -> str:
    """The most specific advice that is known."""
    fault, outcome, failure = step.point.fault, judgement.outcome, judgement.failure
    classes, last_error = (failure.classes, failure.last_error) if failure is not None else ((), "")
    if outcome is Outcome.NO_END and fault in SILENT:
        return "Set timeouts for reading and connecting: in redis-py, socket_timeout."
    if step.sent.is_claim and fault in UNANSWERED:
        return _OWN_TOKEN
    has_popped = step.sent.has_written and step.sent.moment.command.endswith(_POPS)
    if has_popped and fault is Fault.LOST_REPLY and outcome in (Outcome.WRONG_RESULT, Outcome.APPLIED_TWICE):
        return _POPPED
    if outcome is Outcome.NO_END and step.subject.moment.command.endswith("subscribe"):
        return _BY_OUTCOME[Outcome.NOT_BACK]
    if run.has_lock_expired and (outcome is Outcome.WRONG_RESULT or "LockError" in classes):
        return _LEASE
    if advice := next(
        (text for name, text in _BY_ERROR.items() if name in classes), _BY_OUTCOME.get(outcome)
    ):
        return advice
    if run.has_restarted_unseen and reads_like_break(last_error):
        return "The server was back before the next request. Check an idle connection before use, or retry."
    if fault is Fault.LOST_REPLY and not (step.sent.has_written and is_resent(run, step.test.run.requests)):
        return _BROKEN
    if fault is Fault.RESTART:
        commands = [sent.moment.command for sent in step.test.run.requests]
        lost = [text for name, text in _AFTER_RESTART.items() if any(name in each for each in commands)]
        return " ".join([*lost, _BY_KIND[fault.kind]])
    return _BY_KIND[fault.kind]
