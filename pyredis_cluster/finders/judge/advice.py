"""The advice for races, and for failures whose cause no rule names."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.faults import BROKEN, Fault, Trait
from pyredis_cluster.finders.judge.evidence import POPS, Evidence
from pyredis_cluster.finders.judge.races import Pattern, Race
from pyredis_cluster.finders.record.last_error import reads_like_break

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
    "ReadOnlyError": Fault.READONLY.advice,
}
_REMOVING: Final = ("del", "unlink", "hdel", "lrem", "ltrim", "lpop", "rpop", "srem", "zrem")
_ATOMIC: Final = "WATCH the key before you read it and write with MULTI, or do both in a script."
_AFTER_RESTART: Final = {"evalsha": "Load scripts again after NOSCRIPT.", "subscribe": "Subscribe again."}
"""Further advice if the test uses a command with this in its name."""


def has_lost_element(evidence: Evidence) -> bool:
    """Whether the lost reply had an element that its command has removed."""
    hit = evidence.hit
    return evidence.fault.has(Trait.UNANSWERED) and hit.has_written and hit.command.endswith(POPS)


def _has_committed_again(evidence: Evidence) -> bool:
    now, usual = ([sent.command for sent in call.requests] for call in (evidence.call, evidence.normal_call))
    return evidence.hit.command == "exec" and "watch" in now and now.count("exec") > usual.count("exec")


def advice_for(evidence: Evidence) -> str:
    """The most specific advice that is known for a failed run."""
    fault, failure = evidence.fault, evidence.failure
    assert failure is not None
    if has_lost_element(evidence):
        return POPPED
    if evidence.has_lock_expired and not failure.classes.isdisjoint(("AssertionError", "LockError")):
        return _LEASE
    if advice := next((text for name, text in _BY_ERROR.items() if name in failure.classes), ""):
        return advice
    if evidence.has_restarted_unseen and reads_like_break(failure.last_error):
        return "The server was back before the next request. Check an idle connection before use, or retry."
    if fault.has(Trait.UNANSWERED) and _has_committed_again(evidence):
        return _WATCHED
    if fault is Fault.LOST_REPLY and not (evidence.hit.has_written and evidence.is_resent):
        return BROKEN
    commands = [sent.command for sent in evidence.normal.requests if fault is Fault.RESTART]
    lost = [text for name, text in _AFTER_RESTART.items() if any(name in each for each in commands)]
    return " ".join([*lost, fault.advice])


def fix_for(race: Race) -> str:
    """The advice for a race, with the atomic command that replaces its two requests if there is one."""
    if race.pattern is Pattern.HALF_WRITTEN:
        return "Do both writes in one command, MULTI or script."
    if race.pattern is Pattern.TORN_READ:
        return "Read everything in one command or MULTI, and expect that a value may be missing."
    read, write, fix = race.first, race.second, ""
    is_same_key, is_hash = read.keys == write.keys, write.command.startswith("h")
    is_set = is_same_key and write.command in ("set", "setex", "psetex", "hset", "hmset")
    if is_set and (read.reply is None or (read.command.endswith("exists") and not read.reply)):
        command = "HSETNX" if is_hash else "SET NX"
        fix = f"Use {command} and check its reply if the value is only created once."
        fix += " For a counter, use INCR." * (b"1" in write.words[0][2:])
    elif is_set and isinstance(read.reply, bytes) and read.reply.lstrip(b"-").isdigit():
        fix = f"Change the number with {'HINCRBY' if is_hash else 'INCRBY or DECRBY'}, and check the reply."
    elif (
        is_same_key
        and read.reply
        and read.command in ("get", "exists")
        and write.command in ("del", "unlink")
    ):
        fix = "Use GETDEL."
    elif read.command in ("lindex", "lrange") and (write.command in _REMOVING or not is_same_key):
        fix = "Take the element with LPOP or LMOVE."
    elif is_same_key and write.command in ("sadd", "srem", "zrem", "hdel") and write.reply == 0:
        fix = f"Go on only if {write.command.upper()} returns 1."
    return f"{fix} Or {_ATOMIC}" if fix else _ATOMIC
