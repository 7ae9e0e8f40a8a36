"""Injection points, such as `lost_reply:incr:2`, and the reasons why one is not tried."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from pyredis_cluster.finders.faults import Fault, Trait, When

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
        or (found[6] and not fault.has(Trait.ANY_TIME))
    ):
        raise ValueError(f"{text!r} is not an injection point from a report, such as lost_reply:incr:2")
    since = Moment(found[4], int(found[5])) if found[4] else None
    return Point(fault, Moment(found[2], int(found[3])), since, When[(found[6] or "before").upper()])


class Obstacle(NamedTuple):
    """Why a point was not tried, and what the user can do. Without `advice`, nothing was missed."""

    reason: str
    advice: str = ""
    is_our_failure: bool = False


WAITS_FOR_REPLICA: Final = Obstacle("the client waits for the replica")
DIFFERING: Final = Obstacle("the requests differ from run to run", "Make the test deterministic.")


class NotReachedError(Exception):
    """A run cannot show the effect of its fault, because of `obstacle`."""

    def __init__(self, obstacle: Obstacle) -> None:
        super().__init__(obstacle.reason)
        self.obstacle = obstacle
