"""The records of the calls that a test makes into the application, and the application into its client."""

from __future__ import annotations

from dataclasses import dataclass, field
from types import FrameType
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.finders.project import PROJECT, Role

if TYPE_CHECKING:
    from pyredis_cluster.finders.callers import Caller
    from pyredis_cluster.finders.plan.sampling import Sent
    from pyredis_cluster.finders.record.failures import Failure
    from pyredis_cluster.finders.record.key_states import States


class Place(NamedTuple):
    """A line such as `shop.py:31`, and its function, such as `shop.py::Cart.pay`."""

    line: str
    function: str

    @classmethod
    def of(cls, frame: FrameType, line: int = 0) -> Place:
        """A line of a frame's function; by default the current one."""
        return cls(PROJECT.line_of(frame, line), PROJECT.function_of(frame))


def common_place(first: Caller, second: Caller) -> Place | None:
    """The innermost function that contains two call sites, at the line that leads to the first."""
    place = None
    for (line, function), (other_line, other) in zip(first.path, second.path, strict=False):
        if function == other:
            place = Place(line, function)
        if line != other_line:
            break
    return place


class RaceReport(NamedTuple):
    """A race between two calls: where it is, the table of its requests, and its fix."""

    place: Place | None
    text: str
    advice: str


@dataclass(eq=False, slots=True)
class Call:
    """One call of a function with a deeper `role` than its caller. A client's call is an *operation*.

    `parent` is the call within which it was made. If the call `is_root` of a thread or task, that is the call
    which has started the thread or task.
    """

    role: Role = Role.APPLICATION
    place: Place | None = None
    parent: Call | None = None
    is_root: bool = False
    is_part: bool = False
    """Whether this is the project's code within the call of a framework, as a view is."""
    is_async: bool = False
    occurrence: int = 0
    """Identifies the call across runs: 2 for the second call of its function."""
    is_repeatable: bool = True
    """False for a generator, which only the test can drive, and for a call outside the test's thread."""
    requests: list[Sent] = field(default_factory=list)
    has_ended: bool = False
    began_s: float = 0.0
    ended_s: float = 0.0
    error: Failure | None = None
    """The exception that the call has raised."""
    part_error: Failure | None = None
    """The exception that a part has raised into the framework."""
    result: str = ""
    """A description of the values that it has returned or yielded; empty for None."""
    returns_failure: bool = False
    """Whether its result stands for an error, as an HTTP response with the status 500 does."""

    @property
    def before(self) -> States:
        """The state of each key before the first request that used it."""
        return {key: state for sent in reversed(self.requests) for key, state in sent.before.items()}

    @property
    def after(self) -> States:
        """The state of each key after the last request that used it."""
        return {key: state for sent in self.requests for key, state in sent.after.items()}

    @property
    def crash(self) -> Failure | None:
        """The error of the call or its part, if that is a slip such as TypeError."""
        return next((each for each in (self.error, self.part_error) if each and each.slip), None)

    def whole(self) -> Call:
        """This call, or the running one of the same role whose part, thread or task it is."""
        parent = self.parent
        is_part = self.is_root and parent is not None and parent.role is self.role and not parent.has_ended
        return parent.whole() if parent is not None and (is_part or self.is_part) else self

    def of_application(self) -> Call:
        """The test's call that has made this operation; the operation itself if the test has made it."""
        call = self.whole()
        is_inner = call.role is Role.CLIENT and call.parent is not None
        return call.parent.of_application() if call.parent is not None and is_inner else call


class Break(NamedTuple):
    """A connection error that the client has raised within `call`, and the way that it took from there."""

    call: Call
    error: Failure
    handler: Place | None = None
    """The outermost line of the application that the error has reached."""
    missed_handler: Place | None = None
    """An `except` clause on its way that names a built-in class in place of the client's."""
    is_fatal: bool = False
    """Whether a thread or task has ended with this error, or right after it."""
