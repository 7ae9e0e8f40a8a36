"""Lists the points of a test, and samples them. A point is one fault at one request."""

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
    """The faults that can be injected. The value is the text for reports, with `{}` for the request."""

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
        """The name of the fault in options. Both resharding faults have the name `reshard`."""
        return "reshard" if self.name.startswith("RESHARD") else self.name.lower()


KINDS: Final = tuple(dict.fromkeys(fault.kind for fault in Fault))

_POINT: Final = re.compile(r"(\w+):([\w.-]+):([1-9]\d*)(?::([\w.-]+):([1-9]\d*))?", re.ASCII)


class Moment(NamedTuple):
    """Identifies a request across runs: `incr:2` is the second INCR.

    The position among all requests would not do, because a fault adds requests of other commands.
    """

    command: str
    occurrence: int

    def __str__(self) -> str:
        return f"{self.command}:{self.occurrence}"


@dataclass(slots=True)
class Sent:
    """A request that the application has sent.

    `number` is its position in the run, from 1, and `text` its form in reports. `digest` is a hash of its
    words. `faults` are the faults that are possible at it. `has_written` is only set in a run without a
    fault.
    """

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
    """Parse a point as reports print it, such as `lost_reply:incr:2`. Raises ValueError."""
    found = _POINT.fullmatch(text.lower())
    fault = Fault.__members__.get(found[1].upper()) if found else None
    if found is None or fault is None or bool(found[4]) != (fault is Fault.STALE_READ):
        raise ValueError(f"{text!r} is not a point from a report, such as lost_reply:incr:2")
    return Point(
        fault, Moment(found[2], int(found[3])), Moment(found[4], int(found[5])) if found[4] else None
    )


def checked_kinds(kinds: Iterable[str]) -> tuple[str, ...]:
    """Validate the names of faults. No names means all of them. Raises ValueError for an unknown name."""
    kinds = tuple(kinds)
    for kind in kinds:
        if kind not in KINDS:
            raise ValueError(f"there is no kind of fault {kind!r}, but {', '.join(KINDS)}")
    return kinds or KINDS


def points_of(requests: Iterable[Sent], kinds: Collection[str]) -> Iterator[tuple[Point, Sent]]:
    """Yield each possible point with its request, given the requests of a run without a fault.

    A lost write needs a request that wrote. A stale read needs an earlier write to one of its keys.
    """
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
    """Choose at most `budget` points, and keep their order. The same seed gives the same sample.

    Each combination of fault, command and key pattern (`cart:*`) is chosen once before any is chosen twice.
    So the requests of a long loop do not crowd out the others.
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
