"""Lists the points of a test, and samples them. A point is one fault at one request."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import TypeVar

from pyredis_cluster.finders.faults import KINDS, Fault, Trait, When
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Sent

_T = TypeVar("_T")


def points_of(requests: Iterable[Sent], kinds: Collection[str] = KINDS) -> Iterator[tuple[Point, Sent]]:
    """Yield each point with its request, given the requests of a run without a fault.

    A slow fault is only listed at the first of all requests that are alike.
    """
    seen = set()
    for point, sent, previous in _all_points(list(requests), kinds):
        likeness = point.fault, point.when, _likeness(point, sent, previous)
        if not point.fault.has(Trait.SLOW) or likeness not in seen:
            seen.add(likeness)
            yield point, sent


def _likeness(point: Point, sent: Sent, previous: Sent | None) -> object:
    if point.when is When.AFTER:
        return sent.connection  # What an idle client does is the same after each request.
    if sent.caller.source:
        return sent.caller.source, sent.command
    # Without lines, the SET after a GET must not be taken for the SET that has prepared the test.
    return sent.shape, point.fault is Fault.RACE and previous and previous.shape


def _all_points(requests: list[Sent], kinds: Collection[str]) -> Iterator[tuple[Point, Sent, Sent | None]]:
    """Yield each possible point with its request, and the request before that on the same connection.

    A lost write needs a request that wrote, and a stale read an earlier write to one of its keys. Replies
    about unchanged keys keep their order, so only the first of them can have another.
    """
    writes: dict[bytes, Sent] = {}
    latest: dict[object, Sent] = {}
    ordered: dict[tuple[bytes, ...], int] = {}
    racing = _racing(requests) if Fault.RACE.kind in kinds else ()
    uses = {(sent.command, sent.exact.command) for sent in requests if sent.exact}
    use_counts = Counter(command for command, _ in uses)
    for sent in requests:
        exact = sent.exact if use_counts[sent.command] > 1 else None
        earlier = [writes[key] for key in sent.keys if key in writes]
        written = max(earlier, key=lambda each: each.number, default=None)
        is_possible = {
            Fault.LOST_WRITE: sent.has_written,
            Fault.STALE_READ: written is not None,
            Fault.RACE: sent.number in racing,
            Fault.REORDERED: ordered.get(tuple(sent.keys), 0) <= (written.number if written else 0),
        }
        for fault in sent.faults:
            if fault.kind in kinds and is_possible.get(fault, True):
                since = written.moment if written and fault is Fault.STALE_READ else None
                for when in _times(fault, sent, is_last=sent is requests[-1]):
                    yield Point(fault, sent.moment, since, when, exact), sent, latest.get(sent.connection)
        latest[sent.connection] = sent
        if sent.has_written:
            writes.update(dict.fromkeys(sent.keys, sent))
        if Fault.REORDERED in sent.faults:
            ordered[tuple(sent.keys)] = sent.number


def _times(fault: Fault, sent: Sent, *, is_last: bool) -> Iterator[When]:
    yield When.BEFORE
    if fault.has(Trait.ANY_TIME) and sent.ending is not None and not (is_last and sent.ending is When.AFTER):
        yield sent.ending


def _racing(requests: Sequence[Sent]) -> set[int]:
    """The numbers of the requests whose key another connection uses later, if one of the two has written."""
    users: dict[bytes, set[object]] = {}
    writers: dict[bytes, set[object]] = {}
    racing = set()
    for sent in reversed(requests):
        for key in sent.keys if sent.ending is not None else ():
            later = (users if sent.has_written else writers).get(key, ())
            if any(each != sent.connection for each in later):
                racing.add(sent.number)
            users.setdefault(key, set()).add(sent.connection)
            if sent.has_written:
                writers.setdefault(key, set()).add(sent.connection)
    return racing


def sample(points: Sequence[tuple[Point, Sent]], budget: int, seed: int) -> list[Point]:
    """Choose at most `budget` points, and keep their order. The same seed gives the same sample.

    Each combination of fault, command and key pattern (`cart:*`) is chosen once before any is chosen twice.
    So the requests of a long loop do not crowd out the others.

    Samples of the default kinds stay as they were released. With other kinds, each fault gets an equal share,
    so that rare ones are tried, and within that, clients that wait come first.
    """
    places = list(range(len(points)))
    random.Random(seed).shuffle(places)
    places = in_turns(places, lambda at: (points[at][0].fault, points[at][0].when, points[at][1].shape))
    if any(point.fault.kind not in KINDS for point, _ in points):
        places.sort(key=lambda at: points[at][0].when is not When.WAITING)
        places = in_turns(places, lambda at: points[at][0].fault)
    return [points[place][0] for place in sorted(places[:budget])]


def in_turns(items: Sequence[_T], group_of: Callable[[_T], object]) -> list[_T]:
    """The first item of each group, then the second of each, and so on."""
    return [item for _, item in sorted(with_turns(items, group_of), key=lambda pair: pair[0])]


def with_turns(items: Iterable[_T], group_of: Callable[[_T], object]) -> Iterator[tuple[int, _T]]:
    """Yield for each item its position in its group, from 1, and the item."""
    taken: Counter[object] = Counter()
    for item in items:
        taken[group := group_of(item)] += 1
        yield taken[group], item
