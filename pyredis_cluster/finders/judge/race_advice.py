"""The advice for a race, with the atomic command that replaces its two requests if there is one."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.command_sets import DELETES
from pyredis_cluster.finders.judge.races import Pattern, Race
from pyredis_cluster.finders.record.runs import SentRequest

_GENERAL_ADVICE: Final = "WATCH the key before you read it and write with MULTI, or do both in a script."
_STRING_SETS: Final = frozenset({"set", "setex", "psetex"})
_HASH_SETS: Final = frozenset({"hset", "hmset"})
_LIST_REMOVALS: Final = DELETES | {"lrem", "ltrim", "lpop", "rpop"}
_COUNTING_WRITES: Final = frozenset({"sadd", "srem", "zrem", "hdel"})
"""The commands that reply with the number of elements that they have changed."""


def choose_race_advice(race: Race) -> str:
    """Return the advice for fixing a race, naming a single atomic command if one fits."""
    if race.pattern is Pattern.HALF_WRITTEN:
        return "Do both writes in one command, MULTI or script."
    if race.pattern is Pattern.TORN_READ:
        return "Read everything in one command or MULTI, and expect that a value may be missing."
    if advice := _suggest_single_command(race.first, race.second):
        return f"{advice} Or {_GENERAL_ADVICE}"
    return _GENERAL_ADVICE


def _suggest_single_command(read: SentRequest, write: SentRequest) -> str:
    """Return the advice to use a command that does both the read and the write, or "" if there is none."""
    is_same_key = read.keys == write.keys
    if read.command in ("lindex", "lrange") and (write.command in _LIST_REMOVALS or not is_same_key):
        return "Take the element with LPOP or LMOVE."
    if not is_same_key:
        return ""
    if write.command in _STRING_SETS:
        return _suggest_set_replacement(read, write, create="SET NX", increment="INCRBY or DECRBY")
    if write.command in _HASH_SETS:
        return _suggest_set_replacement(read, write, create="HSETNX", increment="HINCRBY")
    if write.command in DELETES and read.command in ("get", "exists") and read.reply:
        return "Use GETDEL."
    if write.command in _COUNTING_WRITES and write.reply == 0:
        return f"Continue only if {write.command.upper()} returns 1."
    return ""


def _suggest_set_replacement(read: SentRequest, write: SentRequest, *, create: str, increment: str) -> str:
    """Return advice on replacing a read and a SET or HSET with one atomic command, or "".

    It suggests the command `create` if the read found nothing, and `increment` if it found a number.
    """
    if _has_found_nothing(read):
        advice = f"Use {create} and check its reply if the value is only created once."
        if b"1" in write.arguments[1:]:
            advice += " For a counter, use INCR."
        return advice
    if isinstance(read.reply, bytes) and read.reply.lstrip(b"-").isdigit():
        return f"Change the number with {increment}, and check the reply."
    return ""


def _has_found_nothing(read: SentRequest) -> bool:
    if read.command in ("exists", "hexists"):
        return read.reply == 0
    return read.reply is None
