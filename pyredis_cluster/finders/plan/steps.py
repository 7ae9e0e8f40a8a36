"""The items of a plan: a test, and one of its injection points."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from pyredis_cluster.finders.faults import Trait, When
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Call, Run, Sent


@dataclass(frozen=True, eq=False, slots=True)
class Test:
    """A test that has passed without a fault. `run` is the record of that. A command is one test."""

    name: str
    run: Run
    allows_pairs: bool = True
    """Whether its calls may be repeated concurrently."""


class Step(NamedTuple):
    """A point of a test, with its request in the run without a fault."""

    test: Test
    point: Point
    sent: Sent
    calls: tuple[Call, ...] = ()
    """For `concurrent_call`, the call of that request and the one with which it overlaps."""

    @property
    def needs_run(self) -> bool:
        """Whether the test must be repeated for this step."""
        return not self.point.fault.has(Trait.DERIVED)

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
        return self.subject.caller.source or _shape_of(self.subject)

    @property
    def function(self) -> str:
        """The function of the call site, or else the shape of the request."""
        return function_of(self.subject)

    @property
    def functions(self) -> set[str]:
        """The functions that this step checks."""
        return {function_of(sent) for call in self.calls for sent in call.requests if sent.keys} or {
            self.function
        }

    @property
    def subjects(self) -> set[str]:
        """Its `functions`, and for two different calls their pair: each alone may have been checked."""
        if len(set(self.calls)) < 2:
            return self.functions
        names = sorted(function_of(call.requests[-1]) for call in self.calls)
        return {*self.functions, " with ".join(names)}


def function_of(sent: Sent) -> str:
    """The function that has sent a request, or else the shape of the request."""
    return sent.caller.function or _shape_of(sent)


def _shape_of(sent: Sent) -> str:
    command, *keys = sent.shape
    return " ".join([command.upper(), *keys])
