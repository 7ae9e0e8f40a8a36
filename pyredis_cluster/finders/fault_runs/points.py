"""The points at which a test can get a fault, and the choice of those that are tried."""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import shape_of


class Fault(Enum):
    """What happens at a request. The value says it in words."""

    LOST_REQUEST = "{} is lost before it runs"
    LOST_REPLY = "the reply to {} is lost"
    LOST_WRITE = "{} is acknowledged, but the primary dies before a replica has it"
    KILL = "the primary dies just before {} and is replaced"
    FAILOVER = "a planned failover comes just before {}"
    RESHARD_HALF = "the slot of {} is half-way to another node"
    RESHARD_MOVED = "the slot of {} has just moved"
    STALE_READ = "{} is answered by a replica that is behind"

    @property
    def kind(self) -> str:
        """The name by which users choose it. Both forms of resharding are one kind."""
        return "reshard" if self.name.startswith("RESHARD") else self.name.lower()


KINDS: Final = tuple(dict.fromkeys(fault.kind for fault in Fault))

_POINT: Final = re.compile(r"(\w+):([\w.-]+):([1-9]\d*)(?::([\w.-]+):([1-9]\d*))?", re.ASCII)


class Moment(NamedTuple):
    """The `occurrence`-th request with this command, from 1.

    Unlike the number of a request, this stays the same if a run has more or fewer requests of other commands.
    """

    command: str
    occurrence: int

    def __str__(self) -> str:
        return f"{self.command}:{self.occurrence}"


@dataclass(slots=True)
class Sent:
    """A counted request of a run. `faults` can happen at it, and `digest` is equal for equal requests."""

    number: int
    moment: Moment
    text: str
    digest: int
    keys: Sequence[bytes]
    faults: Collection[Fault]
    has_written: bool = False


class Point(NamedTuple):
    """One fault at one request. For a stale read, `since` is the first write that the replica lacks."""

    fault: Fault
    at: Moment
    since: Moment | None = None

    def __str__(self) -> str:
        return ":".join(map(str, filter(None, [self.fault.name.lower(), self.at, self.since])))


def parse_point(text: str) -> Point:
    """The point that `str` has made this text of, such as `lost_reply:incr:2`. Raises ValueError."""
    found = _POINT.fullmatch(text.lower())
    fault = Fault.__members__.get(found[1].upper()) if found else None
    if found is None or fault is None or bool(found[4]) != (fault is Fault.STALE_READ):
        raise ValueError(f"{text!r} is not a point from a report, such as lost_reply:incr:2")
    return Point(
        fault, Moment(found[2], int(found[3])), Moment(found[4], int(found[5])) if found[4] else None
    )


def checked_kinds(kinds: Iterable[str]) -> tuple[str, ...]:
    """These kinds, or all if there are none. Raises ValueError for an unknown one."""
    kinds = tuple(kinds)
    for kind in kinds:
        if kind not in KINDS:
            raise ValueError(f"there is no kind of fault {kind!r}, but {', '.join(KINDS)}")
    return kinds or KINDS


def points_of(requests: Iterable[Sent], kinds: Collection[str]) -> Iterator[tuple[Point, Sent]]:
    """Each point of these kinds in an undisturbed run, with its request."""
    writes: dict[bytes, Sent] = {}
    for sent in requests:
        for fault in sent.faults:
            if fault.kind not in kinds or (fault is Fault.LOST_WRITE and not sent.has_written):
                continue
            if fault is not Fault.STALE_READ:
                yield Point(fault, sent.moment), sent
            elif earlier := [writes[key] for key in sent.keys if key in writes]:
                yield Point(fault, sent.moment, max(earlier, key=lambda each: each.number).moment), sent
        if sent.has_written:
            writes.update(dict.fromkeys(sent.keys, sent))


def sample(points: Sequence[tuple[Point, Sent]], budget: int, seed: int) -> list[Point]:
    """At most `budget` of the points, in their order.

    Each fault is tried with each command and shape of key before any of these combinations is tried twice.
    So the requests of a long loop do not displace the others.
    """
    places = list(range(len(points)))
    random.Random(seed).shuffle(places)
    taken: Counter[object] = Counter()
    ranks = {}
    for place in places:
        point, sent = points[place]
        combination = point.fault, point.at.command, *map(shape_of, sent.keys[:1])
        taken[combination] += 1
        ranks[place] = taken[combination]
    return [points[place][0] for place in sorted(sorted(places, key=ranks.__getitem__)[:budget])]
