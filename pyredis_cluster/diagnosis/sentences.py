"""Plain sentences for the events of nodes, whose own texts are short and use the terms of the protocol."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple

from pyredis_cluster.diagnosis.wording import listed

Tone = Literal["", "bad", "warn", "good"]

_SERVER: Final = r"\S+ \S+ (\S+) (\d+).*"
"""How a sentinel names a server: type, name, host and port."""

_SENTENCES: Final[tuple[tuple[str, str, Tone], ...]] = (
    (r"is killed", "is killed", "bad"),
    (r"does not answer", "does not answer", "bad"),
    (r"pauses(.*)", r"is paused\1", "warn"),
    (r"cuts off (.*)", r"cuts off \1", "bad"),
    (r"PFAIL of (\S+)", r"suspects \1: no reply in time", "warn"),
    (r"FAIL of (\S+)", r"marks \1 as failed", "bad"),
    (r"cluster state: fail", "refuses clients with CLUSTERDOWN", "bad"),
    (r"cluster state: ok", "serves clients", "good"),
    (r"is a primary, epoch (\d+)", r"becomes a primary, epoch \1", "good"),
    (r"is a primary", "becomes a primary", "good"),
    (r"is a replica of (\S+)", r"becomes a replica of \1", ""),
    (r"owns slots (\d+-.*) now", r"takes over slots \1", ""),
    (rf"\+sdown {_SERVER}", r"suspects \1:\2: no reply in time", "warn"),
    (rf"-sdown {_SERVER}", r"hears \1:\2 again", ""),
    (rf"\+odown {_SERVER}", r"marks \1:\2 as failed", "bad"),
    (r"\+try-failover .*", "asks the other sentinels for votes", ""),
    (r"\+vote-for-leader \S+ (\d+)", r"votes for a leader in epoch \1", ""),
    (r"\+elected-leader .*", "is elected to lead the failover", ""),
    (rf"\+selected-slave {_SERVER}", r"chooses \1:\2 as the new primary", ""),
    (r"\+switch-master \S+ \S+ \d+ (\S+) (\d+)", r"tells clients that \1:\2 is the primary", "good"),
    (r"-failover-abort-not-elected .*", "gives up the failover for lack of votes", "warn"),
    (r"-failover-abort-no-good-slave .*", "gives up the failover for lack of a fit replica", "warn"),
)
"""A pattern for the text of an event, the predicate of its sentence, and its tone."""

_DETAILS: Final = re.compile(r"[+-]|slot \d|owns slot|meets |forgets |fault \d+ (ends|begins: .*peer)")
"""Matches events that get no sentence: there are thousands of them, or another sentence covers them."""

_ABOUT_A_NODE: Final = re.compile(r"(suspects |marks |hears )(\S+:\d+)(.*)")
_PLURALS: Final = {"is": "are", "does": "do", "has": "have"}
_MOST_NAMED: Final = 3


class Predicate(NamedTuple):
    """What a sentence says about its nodes. It begins with a verb in the singular.

    The names of `others`, if there are any, go between `start` and `end`.
    """

    start: str
    others: tuple[str, ...]
    end: str
    tone: Tone


def predicate_of(what: str) -> Predicate | None:
    """The predicate for the text of an event; None if the event gets no sentence."""
    for pattern, template, tone in _SENTENCES:
        if match := re.fullmatch(pattern, what):
            return _parted(match.expand(template), tone)
    if _DETAILS.match(what):
        return None
    if what.startswith("fault "):
        return _parted(f"has a new fault: {what.partition(': ')[2]}", "warn")
    return _parted(what, "")


def _parted(text: str, tone: Tone) -> Predicate:
    about = _ABOUT_A_NODE.fullmatch(text)
    return Predicate(about[1], (about[2],), about[3], tone) if about else Predicate(text, (), "", tone)


def sentence(names: Sequence[str], predicate: Predicate) -> str:
    """The sentence for one or more nodes."""
    verb, space, rest = predicate.start.partition(" ")
    if len(names) > 1:
        verb = _PLURALS.get(verb, verb.removesuffix("s"))
    text = f"{_named(names)} {verb}{space}{rest}{_named(predicate.others)}{predicate.end}."
    return re.sub("^all nodes", "All nodes", text)


def _named(names: Sequence[str]) -> str:
    return listed(sorted(names)) if len(names) <= _MOST_NAMED else f"{len(names)} nodes"
