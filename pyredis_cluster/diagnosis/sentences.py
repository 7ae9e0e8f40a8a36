"""Plain sentences for the events of nodes, whose own texts are short and use the terms of the protocol."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, Literal

from pyredis_cluster.diagnosis.wording import listed

Tone = Literal["", "bad", "warn", "good"]

_SERVER: Final = r"\S+ \S+ (\S+) (\d+).*"
"""How a sentinel names a server: type, name, host and port."""

_SENTENCES: Final[tuple[tuple[str, str, Tone], ...]] = (
    (r"is killed", "is killed", "bad"),
    (r"does not answer", "does not answer", "bad"),
    (r"pauses(.*)", r"is paused\1", "warn"),
    (r"cuts off (.*)", r"cuts off \1", "bad"),
    (r"PFAIL of (\S+)", r"suspects \1, which has not replied in time", "warn"),
    (r"FAIL of (\S+)", r"marks \1 as failed", "bad"),
    (r"cluster state: fail", "refuses clients with CLUSTERDOWN", "bad"),
    (r"cluster state: ok", "serves clients again", "good"),
    (r"is a primary, epoch (\d+)", r"is a primary now, with epoch \1", "good"),
    (r"is a primary", "is a primary now", "good"),
    (r"is a replica of (\S+)", r"is a replica of \1 now", ""),
    (r"owns slots (\d+-.*) now", r"takes over slots \1", ""),
    (rf"\+sdown {_SERVER}", r"suspects \1:\2, which has not replied in time", "warn"),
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

_PLURALS: Final = {"is": "are", "does": "do", "has": "have"}


def predicate_of(what: str) -> tuple[str, Tone] | None:
    """What a sentence says about the node with this event, and its tone; None if the event gets none."""
    for pattern, predicate, tone in _SENTENCES:
        if match := re.fullmatch(pattern, what):
            return match.expand(predicate), tone
    if _DETAILS.match(what):
        return None
    return (
        (f"has a new fault: {what.partition(': ')[2]}", "warn") if what.startswith("fault ") else (what, "")
    )


def sentence(names: Sequence[str], predicate: str) -> str:
    """The sentence for one or more nodes. `predicate` begins with a verb in the singular."""
    verb, space, rest = predicate.partition(" ")
    if len(names) > 1:
        verb = _PLURALS.get(verb, verb.removesuffix("s"))
    text = f"{listed(sorted(names))} {verb}{space}{rest}."
    return text.replace("all nodes", "All nodes", 1) if text.startswith("all nodes") else text
