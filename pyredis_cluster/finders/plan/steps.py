"""The items of a plan: a test, and one of its injection points."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from pyredis_cluster.finders.faults import When
from pyredis_cluster.finders.plan.sampling import Point, Sent
from pyredis_cluster.finders.record.failures import Run


@dataclass(eq=False, slots=True)
class Test:
    """A test that has passed without a fault. `run` is the record of that. A command is one test."""

    name: str
    run: Run
    duration_s: float
    allows_pairs: bool = True
    """Whether its calls may be repeated concurrently."""


class Step(NamedTuple):
    """A point of a test, with its request in the run without a fault."""

    test: Test
    point: Point
    sent: Sent

    @property
    def subject(self) -> Sent:
        """The request whose code meets the fault. After a reply, that is the next on its connection."""
        following = self.test.run.requests[self.sent.number : self.sent.number + 1]
        is_next = (
            self.point.when is When.AFTER and following and following[0].connection == self.sent.connection
        )
        return following[0] if is_next else self.sent

    @property
    def site(self) -> str:
        """The call site, or else the shape of the request."""
        return self.subject.caller.source or self._shape

    @property
    def function(self) -> str:
        """The function of the call site, or else the shape of the request."""
        return self.subject.caller.function or self._shape

    @property
    def _shape(self) -> str:
        command, *keys = self.subject.shape
        return " ".join([command.upper(), *keys])
