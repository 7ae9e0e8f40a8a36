"""Finds out whether the application has sent a request, and from which call site."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile
from types import FrameType
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.deployment.local_client import LocalClient
from pyredis_cluster.finders.project import PROJECT, Place, Role
from pyredis_cluster.finders.senders import Stack, connections_in, senders_of
from pyredis_cluster.version import TOOL_NAME

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session

_is_sentinel_name = re.compile(rb"sentinel-\w{8}-(cmd|pubsub)").fullmatch
_is_set_up = re.compile(r"(async)?(set_?up|tear_?down)_?(class|module|method|function)?", re.I).fullmatch


class Caller(NamedTuple):
    """The code that has sent a request. Each field is empty if it is unknown.

    `line` is the innermost line outside of installed packages, such as `shop.py:31`. `source` is the same,
    unless a test calls an installed package: that is then the application, and has the line. `function` is
    the function of `source`, such as `shop.py::Cart.pay`. The requests of one call share their `origin`: the
    line of the test, or in another thread or task its outermost function. `is_own` tells that the test or
    its set-up sends the request, and not the application.
    """

    line: str = ""
    source: str = ""
    function: str = ""
    origin: str = ""
    is_own: bool = False
    test: str = ""
    """The id of the running test of pytest."""
    is_of_suite: bool = False
    """Whether `source` is in a file of the suite. An application that a fixture starts is not."""
    path: Sequence[tuple[str, str]] = ()
    """The lines and functions of the application from the test down to `source`."""
    in_packages: Sequence[tuple[str, str]] = ()
    """Those of installed packages from there down to the client."""
    wrapper: str = ""
    """The project's function that wraps all commands, such as an `execute_command`, if there is one."""
    client: str = ""
    """The class of the connection, if the next two settings of it are known."""
    timeout_s: float | None = None
    has_keepalive: bool = False

    @property
    def place(self) -> Place | None:
        """The call site, if it is known."""
        return Place(self.source, self.function) if self.source else None

    @property
    def called(self) -> str:
        """The function of the application that the test has called."""
        return self.path[0][1] if self.path else ""


UNKNOWN: Final = Caller()
Locate = Callable[[str], Caller]
"""A function such as `caller_of`."""


def is_application(session: Session) -> bool:
    """Whether the client is no sentinel, primary or tool of ours, nor a method such as `node.run`."""
    return not (session.obeys or type(session.connection) is LocalClient or is_our_name(session.name))


def is_our_name(name: bytes | None) -> bool:
    """Whether a sentinel or one of our tools gives its connection this name."""
    return bool(name and (name == TOOL_NAME or _is_sentinel_name(name)))


def caller_of(address: str) -> Caller:
    """The code that waits for a reply to the client at `address`."""
    return caller_among(senders_of(address))


def caller_among(stacks: Iterable[Stack]) -> Caller:
    """The caller on which these stacks agree."""
    callers = [caller for caller in map(_caller_in, stacks) if caller.source]
    return callers[0] if len({each.source for each in callers}) == 1 else UNKNOWN


def _caller_in(stack: Stack) -> Caller:
    frames, with_wrappers = _own_frames(_outside_wrappers(stack)), _own_frames(stack)
    if not frames or _is_test(frames[0]):  # A test that calls a wrapper itself is a test of the wrapper.
        frames = with_wrappers
    if not frames:
        return UNKNOWN
    users = [frame for frame in frames if PROJECT.file_of(frame).is_users]
    source = users[0] if users and not _is_test(users[0]) else frames[0]
    wrappers = [each for each in with_wrappers[: -len(frames)] if _kind_of(each) == _kind_of(source)]
    origin = next(filter(_is_test, users), (users or frames)[-1])
    test, _, phase = os.environ.get("PYTEST_CURRENT_TEST", " (call)").rpartition(" ")
    is_set_up = phase != "(call)" or any(
        _is_in_tests(each) and _is_set_up(each.f_code.co_name) for each in users
    )
    return Caller(
        PROJECT.line_of(users[0]) if users else "",
        PROJECT.line_of(source),
        PROJECT.function_of(source),
        PROJECT.line_of(origin) if _is_in_tests(origin) else PROJECT.function_of(origin),
        _is_test(source) or is_set_up,
        test,
        _is_in_tests(source),
        tuple(map(Place.of, _path_to(source, frames))),
        tuple(map(Place.of, reversed(frames[: frames.index(source)]))),
        PROJECT.function_of(wrappers[0]) if wrappers else "",
        *_settings_in(stack),
    )


def _path_to(source: FrameType, frames: Stack) -> Stack:
    outer = takewhile(lambda frame: not _is_test(frame), frames[frames.index(source) + 1 :])
    return [source, *(frame for frame in outer if _kind_of(frame) == _kind_of(source))][::-1]


def _kind_of(frame: FrameType) -> tuple[Role, bool]:
    return PROJECT.file_of(frame)[1:]


def _own_frames(stack: Stack) -> Stack:
    return [frame for frame in stack if Role.MACHINERY < PROJECT.file_of(frame).role < Role.CLIENT]


def _outside_wrappers(stack: Stack) -> Stack:
    """The frames outside of any code that wraps all commands, such as a subclass's `execute_command`."""
    begin, inner = 0, ""
    for at, frame in enumerate(stack):
        name = frame.f_code.co_name
        if PROJECT.file_of(frame).role is Role.CLIENT:
            begin, inner = at if ".commands" in frame.f_globals["__name__"] else begin, name
        elif name.lstrip("_") == inner == "execute_command":
            begin = at + 1
    return stack[begin:]


def _settings_in(stack: Stack) -> tuple[str, float | None, bool]:
    for connection, _ in connections_in(stack):
        if hasattr(connection, "socket_connect_timeout"):
            kind, has_keepalive = type(connection), bool(getattr(connection, "socket_keepalive", False))
            return f"{kind.__module__}.{kind.__name__}", connection.socket_timeout, has_keepalive
    return "", None, False


def _is_test(frame: FrameType) -> bool:
    return PROJECT.role_of(frame) is Role.TEST


def _is_in_tests(frame: FrameType) -> bool:
    return PROJECT.file_of(frame).role in (Role.TEST, Role.HELPER)


def line_of(places: Iterable[tuple[FrameType, int]]) -> str:
    """The first of these frames and line numbers that belongs to no library; empty if there is none."""
    return next((PROJECT.line_of(*place) for place in places if PROJECT.file_of(place[0]).is_users), "")
