"""Lists the points of a test, and samples them. A point is one fault at one request."""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.faults import AT_ANY_TIME, CALL_KINDS, KINDS, SLOW, Fault, When

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.key_states import States
    from pyredis_cluster.finders.record.runs import Call

_T = TypeVar("_T")
_POINT: Final = re.compile(
    r"(\w+):([\w.@-]+):([1-9]\d*)(?::([\w.-]+):([1-9]\d*)|:(after|waiting))?", re.ASCII
)


class Moment(NamedTuple):
    """Identifies a request across runs: `incr:2` is the second INCR.

    The position among all requests would not do, because a fault adds requests of other commands.
    An exact moment counts only those with one script and shape of key, as in `eval@9f2c:1`.
    """

    command: str
    occurrence: int

    def __str__(self) -> str:
        return f"{self.command}:{self.occurrence}"


@dataclass(slots=True)
class Sent:
    """A request that the application has sent.

    `number` is its position in the run, from 1, and `text` its form in reports. `digest` is a hash of its
    words. `faults` are the faults that are possible at it, whatever the other requests are. `connection`
    tells the connections of one run apart. `has_written`, `ending` and `after` are set when it has run.
    """

    number: int
    moment: Moment
    text: str
    digest: int
    keys: Sequence[bytes]
    faults: Collection[Fault]
    has_written: bool = False
    connection: object = None
    caller: Caller = UNKNOWN
    ending: When | None = None
    """`WAITING` if the client waits afterwards, `AFTER` if it has its reply, and None within MULTI."""
    exact: Moment | None = None
    before: States = field(default_factory=dict)
    after: States = field(default_factory=dict)
    """The keys that it has used, if the run copies them."""
    operation: Call | None = None
    call: Call | None = None
    """In a traced run, the call of the client and the test's call that have sent it."""
    is_claim: bool = False
    """Whether it sets a key only if that is missing, which is how locks are taken."""

    @property
    def shape(self) -> tuple[str, ...]:
        """The command, and the pattern of its first key, such as `cart:*`."""
        return self.moment.command, *map(shape_of, self.keys[:1])


class Point(NamedTuple):
    """One fault at one request. For a stale read, `since` is the first write that the replica lacks.
    For a concurrent call, it is the first request of the earlier call that runs meanwhile.

    If the command of `at` is used in several ways, `exact` identifies the request. It is no part of the name.
    """

    fault: Fault
    at: Moment
    since: Moment | None = None
    when: When = When.BEFORE
    exact: Moment | None = None

    @property
    def is_of_call(self) -> bool:
        """Whether the fault happens to the application instead of the servers."""
        return self.fault.kind in CALL_KINDS

    def is_at(self, sent: Sent) -> bool:
        """Whether this is the request that gets the fault."""
        return (self.exact or self.at) in (sent.moment, sent.exact) and (
            self.fault in sent.faults or self.is_of_call
        )

    def with_exact_name(self) -> Point:
        """The same point, with a name that hits the same request even if the order of requests varies."""
        return self._replace(at=self.exact or self.at, exact=None)

    def __str__(self) -> str:
        when = self.when is not When.BEFORE and self.when.name.lower()
        return ":".join(map(str, filter(None, [self.fault.name.lower(), self.at, self.since, when])))


def parse_point(text: str) -> Point:
    """Parse a point as reports print it, such as `lost_reply:incr:2`. Raises ValueError."""
    found = _POINT.fullmatch(text.lower())
    fault = Fault.__members__.get(found[1].upper()) if found else None
    if (
        found is None
        or fault is None
        or (bool(found[4]) != (fault is Fault.STALE_READ) and fault is not Fault.CONCURRENT_CALL)
        or (found[6] and fault not in AT_ANY_TIME)
    ):
        raise ValueError(f"{text!r} is not an injection point from a report, such as lost_reply:incr:2")
    since = Moment(found[4], int(found[5])) if found[4] else None
    return Point(fault, Moment(found[2], int(found[3])), since, When[(found[6] or "before").upper()])


def points_of(requests: Iterable[Sent], kinds: Collection[str] = KINDS) -> Iterator[tuple[Point, Sent]]:
    """Yield each point with its request, given the requests of a run without a fault.

    A slow fault is only listed at the first of all requests that are alike.
    """
    seen = set()
    for point, sent, previous in _all_points(list(requests), kinds):
        likeness = point.fault, point.when, _likeness(point, sent, previous)
        if point.fault not in SLOW or likeness not in seen:
            seen.add(likeness)
            yield point, sent


def _likeness(point: Point, sent: Sent, previous: Sent | None) -> object:
    if point.when is When.AFTER:
        return sent.connection  # What an idle client does is the same after each request.
    if sent.caller.source:
        return sent.caller.source, sent.moment.command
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
    uses = {(sent.moment.command, sent.exact.command) for sent in requests if sent.exact}
    use_counts = Counter(command for command, _ in uses)
    for sent in requests:
        exact = sent.exact if use_counts[sent.moment.command] > 1 else None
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
    if fault in AT_ANY_TIME and sent.ending is not None and not (is_last and sent.ending is When.AFTER):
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
