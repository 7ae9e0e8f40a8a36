"""Shows a play as a column of requests for each call, and names the fix for a race."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from pyredis_cluster.deployment.events.request_texts import word_text
from pyredis_cluster.finders.inject.journal import reply_text
from pyredis_cluster.finders.inject.schedule import Exchange
from pyredis_cluster.finders.inject.stage import Play
from pyredis_cluster.finders.judge.comparison import is_like
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import RaceReport, common_place

_MOST_ROWS: Final = 14
_MOST_KEYS: Final = 2
_REMOVING: Final = ("del", "unlink", "hdel", "lrem", "ltrim", "lpop", "rpop", "srem", "zrem")
_GENERAL: Final = "WATCH the key before you read it and write with MULTI, or do both in a script."


def report_of(race: Race, names: Sequence[str]) -> RaceReport:
    """Describe a race between the calls with these names. The paused one is A."""
    assert race.act is not None
    play, order, (turn, act) = race.play, [race.paused, 1 - race.paused], race.act
    read_turn, read = next((each for each in race.stale[::-1] if each[1].keys == act.keys), race.stale[-1])
    plays = [play, *(race.serial[first][0] for first in order)]
    keys = [key for key in dict.fromkeys([*read.keys, *act.keys, *play.changes]) if _is_telling(race, key)]
    keys.sort(key=lambda key: any(is_like(play, each, [key]) for each in race.serial))
    titles = ("this order:", "A, then B:", "B, then A:")
    outcomes = [
        f"{title:12}{outcome_of(each, order, keys)}" for title, each in zip(titles, plays, strict=True)
    ]
    lines = [*columns_of(play, order, names, {*read.keys, *act.keys, *keys[:1]}), "", *outcomes]
    return RaceReport(common_place(read_turn.caller, turn.caller), "\n".join(lines), _fix_for(read, act))


def _is_telling(race: Race, key: bytes) -> bool:
    return not all(is_like(race.play, plays, [key]) for plays in race.serial)


def columns_of(
    play: Play, order: Sequence[int], names: Sequence[str], keys: Collection[bytes] | None = None
) -> Iterator[str]:
    """One line for each request. Of a long play, only those with `keys` are shown, if these are given."""
    rows = [(turn, each) for turn in play.turns for each in turn.exchanges]
    if keys is not None and len(rows) > _MOST_ROWS:
        rows = [(turn, each) for turn, each in rows if any(key in keys for key in each.keys)]
    cells = [
        (
            turn.actor,
            f"{os.path.basename(turn.caller.source)} {_cut(each.text, 40)} -> {_cut(each.reply, 16)}",
        )
        for turn, each in rows
    ]
    heads = [f"{_letter(at)}: {names[actor]}" for at, actor in enumerate(order)]
    width = 3 + max(map(len, [*heads[:-1], *(text for actor, text in cells if actor != order[-1])]))
    yield "".join(head.ljust(width) for head in heads).rstrip()
    yield from (" " * width * order.index(actor) + text for actor, text in cells)
    if hidden := sum(len(turn.exchanges) for turn in play.turns) - len(rows):
        yield f"(and {hidden} requests for other keys)"


def outcome_of(play: Play, order: Sequence[int], keys: Sequence[bytes]) -> str:
    """The results of the calls, and the values of the first few keys."""
    results = [f"{_letter(at)} {_cut(play.actors[actor].result, 50)}" for at, actor in enumerate(order)]
    values = [
        f"{word_text(key)} {_value_of(play.changes[key]) if key in play.changes else 'is unchanged'}"
        for key in keys[:_MOST_KEYS]
    ]
    return "; ".join([", ".join(results), *values])


def _value_of(state: KeyState | None) -> str:
    if state is None:
        return "is deleted"
    words = [each for item in state.items or () for each in item if each is not None]
    text = reply_text(words[0] if state.type == "string" else words)
    if state.type == "string" and len(text) > 40:
        return f"= {_cut(text, 40)} ({state.size} bytes)"
    is_readable = state.type == "string" or (words[:1] != [b""] and len(text) <= 40)
    return f"= {text}" if is_readable else f"is a {state.type} of size {state.size}"


def _fix_for(read: Exchange, act: Exchange) -> str:
    """The atomic command that replaces the two requests, if there is one."""
    is_same_key, is_set = read.keys == act.keys, act.command in ("set", "setex", "psetex", "hset", "hmset")
    is_missing = read.reply == "nil" or (read.command.endswith("exists") and read.reply == "0")
    is_hash, fix = act.command.startswith("h"), ""
    if not act.is_attempt:
        return "Read the value once, and expect that it may be missing."
    if is_same_key and is_set and is_missing:
        command = "HSETNX" if is_hash else "SET NX"
        fix = f"Use {command} and check its reply if the value is only created once. For a counter, use INCR."
    elif is_same_key and is_set and read.command.endswith("get") and read.reply.lstrip("-").isdecimal():
        fix = f"Change the number with {'HINCRBY' if is_hash else 'INCRBY or DECRBY'}, and check the reply."
    elif is_same_key and read.command in ("get", "exists") and act.command in ("del", "unlink"):
        fix = "Use GETDEL."
    elif read.command in ("lindex", "lrange") and (act.command in _REMOVING or not is_same_key):
        fix = "Take the element with LPOP or LMOVE."
    elif is_same_key and act.command in ("sadd", "srem", "zrem", "hdel") and act.reply == "0":
        fix = f"Go on only if {act.command.upper()} returns 1."
    return f"{fix} Or {_GENERAL}" if fix else _GENERAL


def _letter(number: int) -> str:
    return chr(ord("A") + number)


def _cut(text: str, width: int) -> str:
    return text if len(text) <= width else f"{text[: width - 3]}..."
