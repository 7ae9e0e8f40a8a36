"""The items of a plan: a test, and one of its injection points."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from pyredis_cluster.finders.faults import Trait, When
from pyredis_cluster.finders.plan.race_sites import format_shape, function_or_shape, name_call, race_functions
from pyredis_cluster.finders.points import Obstacle, Point
from pyredis_cluster.finders.record.runs import Call, Run, SentRequest


@dataclass(frozen=True, eq=False, slots=True)
class Test:
    """A test that has passed without a fault, with the record of that `run`.

    Under `pyredis-cluster run`, the user's whole command counts as one test.
    """

    name: str
    run: Run
    allows_pairs: bool = True
    """Whether the search may repeat two of its calls concurrently, to look for a race."""
    outside: Obstacle | None = None
    """The reason why it must not be repeated at all, if it could reach another machine."""


class Step(NamedTuple):
    """One item of a plan: run `test` with the fault at `point`.

    `sent` is the request that will get the fault, as recorded in a run without one.
    """

    test: Test
    point: Point
    sent: SentRequest
    calls: tuple[Call, ...] = ()
    """For the fault `concurrent_call`, the two calls to overlap. The first is the one that sends `sent`."""

    @property
    def needs_run(self) -> bool:
        """Whether the test must run again for this step. Some faults are judged from the normal run alone."""
        return not self.point.fault.has(Trait.DERIVED)

    @property
    def subject(self) -> SentRequest:
        """The request whose sender has to deal with the fault.

        This is usually `sent`. For a fault after the reply, it is the next request if that uses the same
        connection.
        """
        requests = self.test.run.requests
        if self.point.when is not When.AFTER or self.sent.number >= len(requests):
            return self.sent
        following = requests[self.sent.number]  # The numbers begin at 1.
        if following.connection == self.sent.connection:
            return following
        return self.sent

    @property
    def site(self) -> str:
        """The call site of `subject` or, if that is unknown, a text such as `GET cart:*`."""
        return self.subject.caller.source or format_shape(self.subject)

    @property
    def function(self) -> str:
        """The function that sends `subject` or, if that is unknown, a text such as `GET cart:*`."""
        return function_or_shape(self.subject)

    @property
    def functions(self) -> set[str]:
        """The names of the application's functions that this step checks.

        For a pair of calls, these are their `race_functions` or, if there are none, the names of the calls.
        Otherwise, it is the function of the call site.
        """
        if not self.calls:
            return {self.function}
        functions = {function for call in self.calls for function in race_functions(call.requests)}
        return functions or {name_call(call.requests) for call in self.calls}

    @property
    def subjects(self) -> set[str]:
        """The names that the report counts as checked by this step.

        These are its `functions` and, if it overlaps two different calls, a name such as "buy with cancel".
        """
        if len(set(self.calls)) < 2:
            return self.functions
        names = sorted(name_call(call.requests) for call in self.calls)
        return {*self.functions, " with ".join(names)}
