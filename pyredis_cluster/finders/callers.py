"""Finds out whether the application has sent a request, and from which call site."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Sequence
from types import FrameType
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.deployment.local_client import InternalClient, LocalClient
from pyredis_cluster.finders.pipelines import Pipeline, find_blocked_methods, find_pipeline
from pyredis_cluster.finders.project import PROJECT, Role, SourceLocation
from pyredis_cluster.finders.senders import find_connections, find_sender_stacks
from pyredis_cluster.finders.stacks import Stack
from pyredis_cluster.interpreter.collector import reading_other_threads
from pyredis_cluster.version import TOOL_NAME

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session

_is_sentinel_name = re.compile(rb"sentinel-\w{8}-(cmd|pubsub)").fullmatch
_is_set_up_name = re.compile(r"(async)?(set_?up|tear_?down)_?(class|module|method|function)?", re.I).fullmatch

_Path = Sequence[tuple[str, str]]
"""The line and function of each frame, outermost first."""


class Caller(NamedTuple):
    """The code that has sent a request. Each field is empty if it is unknown.

    `line` is the innermost line outside of installed packages, such as `shop.py:31`. `source` is the call
    site, which is usually the same line. If a test calls an installed package directly, that package counts
    as the application, and `source` is a line in it. `function` contains `source`, and has the form
    `shop.py::Cart.pay`.

    `origin` is equal for all requests of one call into the application. It is the test's line that makes the
    call or, in another thread or task, the outermost function. `is_sent_by_test` is true if the test or its
    set-up sends the request, and false if the application does.
    """

    line: str = ""
    source: str = ""
    function: str = ""
    origin: str = ""
    is_sent_by_test: bool = False
    test: str = ""
    """The id of the test that pytest is running."""
    is_in_test_file: bool = False
    """Whether `source` is in a test file or conftest.py. False for application code that a fixture runs."""
    path: _Path = ()
    """The lines and functions of the application from the test down to `source`."""
    in_packages: _Path = ()
    """The lines and functions of installed packages between `source` and the Redis client."""
    wrapper: str = ""
    """The project's function that wraps all commands, such as an `execute_command`, if there is one."""
    client: str = ""
    """The class name of the client's connection. If it is empty, the next two fields are unknown."""
    timeout_s: float | None = None
    has_keepalive: bool = False
    pipeline: Pipeline | None = None
    """The pipeline of redis-py or valkey-py that has sent the request, if one has."""
    blocked_methods: Sequence[str] = ()
    """The methods that the cluster pipelines of the libraries in the sender's process refuse."""

    @property
    def location(self) -> SourceLocation | None:
        """The call site, if it is known."""
        return SourceLocation(self.source, self.function) if self.source else None

    @property
    def called(self) -> str:
        """The function of the application that the test has called."""
        if not self.path:
            return ""
        _, function = self.path[0]
        return function

    @property
    def entry(self) -> SourceLocation:
        """The outermost frame of `path`, which must not be empty.

        Inner functions are skipped if possible, because they are usually the wrappers of decorators.
        """
        for line, function in self.path:
            if "<locals>" not in function:
                return SourceLocation(line, function)
        return SourceLocation(*self.path[-1])


UNKNOWN: Final = Caller()
Locate = Callable[[str], Caller]
"""A function that returns the `Caller` for the address of a client, as `find_caller` does."""


def last_common_function(first: _Path, second: _Path) -> SourceLocation | None:
    """Return the innermost function that two call paths share, at its line in the first path."""
    location = None
    for (line, function), (other_line, other_function) in zip(first, second, strict=False):
        if function == other_function:
            location = SourceLocation(line, function)
        if line != other_line:
            break
    return location


def is_application(session: Session) -> bool:
    """Return whether the client is the application's, and not a sentinel, a primary or our own tool."""
    if session.obeys or type(session.connection) in (LocalClient, InternalClient):
        return False
    return not is_internal_client_name(session.name)


def is_internal_client_name(name: bytes | None) -> bool:
    """Return whether this is the connection name of a sentinel or of one of our tools."""
    if not name:
        return False
    return name == TOOL_NAME or _is_sentinel_name(name) is not None


def find_caller(address: str) -> Caller:
    """Return the code that is waiting for a reply on the client connection at `address`, or `UNKNOWN`."""
    with reading_other_threads():
        return common_caller(find_sender_stacks(address))


def common_caller(stacks: Iterable[Stack]) -> Caller:
    """Return the caller of a request, given the stacks that may have sent it.

    Return `UNKNOWN` if no stack has a call site, or if the stacks have different call sites.
    """
    callers = [caller for caller in map(_describe_caller, stacks) if caller.source]
    call_sites = {caller.source for caller in callers}
    if len(call_sites) != 1:
        return UNKNOWN
    return callers[0]


def _describe_caller(stack: Stack) -> Caller:
    """Build a `Caller` from one stack: the call site, the test, and the settings of the connection."""
    frames_with_wrappers = _calling_frames(stack)
    frames = _calling_frames(_strip_wrappers(stack))
    if not frames or _is_test(frames[0]):  # A test that calls a wrapper itself is a test of the wrapper.
        frames = frames_with_wrappers
    if not frames:
        return UNKNOWN
    project_frames = [frame for frame in frames if PROJECT.file_of(frame).is_project_code]
    source = _find_call_site(frames, project_frames)
    wrapper_frames = frames_with_wrappers[: -len(frames)]
    package_frames = frames[: frames.index(source)]
    # pytest sets this variable to a text such as "test_shop.py::test_pay (setup)".
    test, _, phase = os.environ.get("PYTEST_CURRENT_TEST", " (call)").rpartition(" ")
    is_in_set_up = phase != "(call)" or any(map(_is_set_up_method, project_frames))
    caller = Caller(
        line=PROJECT.line_of(project_frames[0]) if project_frames else "",
        source=PROJECT.line_of(source),
        function=PROJECT.function_of(source),
        origin=_find_origin(project_frames if project_frames else frames),
        is_sent_by_test=_is_test(source) or is_in_set_up,
        test=test,
        is_in_test_file=_is_in_tests(source),
        path=tuple(map(SourceLocation.from_frame, _frames_from_test_to(source, frames))),
        in_packages=tuple(map(SourceLocation.from_frame, reversed(package_frames))),
        wrapper=_find_wrapper(wrapper_frames, source),
        pipeline=find_pipeline(stack, frames),
        blocked_methods=find_blocked_methods(),
    )
    return _add_connection_settings(caller, stack)


def _find_call_site(frames: Stack, project_frames: Stack) -> FrameType:
    """Return the frame to report as the sender of a request.

    This is the project's innermost frame. If that is the test itself, or there is none, an installed package
    is under test, and the innermost of all `frames` is used.
    """
    if project_frames and not _is_test(project_frames[0]):
        return project_frames[0]
    return frames[0]


def _find_origin(frames: Stack) -> str:
    """Return `Caller.origin`, which identifies the call into the application that these frames belong to.

    This is the current line of the test. Without a test's frame, as in another thread, the outermost frame is
    used: its line if it is in a test file, and otherwise its function.
    """
    test_frames = (frame for frame in frames if PROJECT.file_of(frame).is_project_code and _is_test(frame))
    origin = next(test_frames, frames[-1])
    if _is_in_tests(origin):
        return PROJECT.line_of(origin)
    return PROJECT.function_of(origin)


def _find_wrapper(wrapper_frames: Stack, call_site: FrameType) -> str:
    """Return the name of the application's function that passes on every command, or "" if there is none.

    An example is a custom `execute_command`. It must be the same kind of code as `call_site`, so that a
    wrapper in an installed package is not attributed to the project.
    """
    for frame in wrapper_frames:
        if _role_and_owner(frame) == _role_and_owner(call_site):
            return PROJECT.function_of(frame)
    return ""


def _frames_from_test_to(call_site: FrameType, frames: Stack) -> Stack:
    """Return the application's frames that lead from the test to `call_site`, outermost first.

    Frames of another kind of code, such as a framework between two functions of the project, are left out.
    """
    path = [call_site]
    outer_frames = frames[frames.index(call_site) + 1 :]
    for frame in outer_frames:
        if _is_test(frame):
            break
        if _role_and_owner(frame) == _role_and_owner(call_site):
            path.append(frame)
    path.reverse()
    return path


def _role_and_owner(frame: FrameType) -> tuple[Role, bool]:
    """Return the role of a frame's file, and whether that file is the project's own."""
    file = PROJECT.file_of(frame)
    return file.role, file.is_project_code


def _calling_frames(stack: Stack) -> Stack:
    """Return the frames of tests, their helpers and the application, without the runner and the client."""
    return [frame for frame in stack if Role.MACHINERY < PROJECT.file_of(frame).role < Role.CLIENT]


def _strip_wrappers(stack: Stack) -> Stack:
    """Drop the innermost frames that only pass a command on, such as a custom `execute_command`.

    Otherwise, such a wrapper would be reported as the call site of every request.
    """
    first_kept = 0
    client_function = ""
    for position, frame in enumerate(stack):
        function = frame.f_code.co_name
        if PROJECT.file_of(frame).role is Role.CLIENT:
            client_function = function
            # This is a command method such as `get`. The frames inside it only pass the command on.
            if ".commands" in frame.f_globals["__name__"]:
                first_kept = position
        elif client_function == "execute_command" and function.lstrip("_") == "execute_command":
            first_kept = position + 1
    return stack[first_kept:]


def _add_connection_settings(caller: Caller, stack: Stack) -> Caller:
    """Add the class, timeout and keepalive of the innermost redis-py connection in a stack, if any."""
    for connection, _ in find_connections(stack):
        if hasattr(connection, "socket_connect_timeout"):
            connection_class = type(connection)
            return caller._replace(
                client=f"{connection_class.__module__}.{connection_class.__name__}",
                timeout_s=connection.socket_timeout,
                has_keepalive=bool(getattr(connection, "socket_keepalive", False)),
            )
    return caller


def _is_set_up_method(frame: FrameType) -> bool:
    """Return whether a frame runs a function of the suite such as `setUp` or `teardown_method`."""
    return _is_in_tests(frame) and _is_set_up_name(frame.f_code.co_name) is not None


def _is_test(frame: FrameType) -> bool:
    return PROJECT.role_of(frame) is Role.TEST


def _is_in_tests(frame: FrameType) -> bool:
    """Return whether a frame runs any code of a test file or conftest.py, including helpers."""
    return PROJECT.file_of(frame).role in (Role.TEST, Role.HELPER)


def first_project_line(entries: Iterable[tuple[FrameType, int]]) -> str:
    """Return the first line of the project among these traceback entries, such as `shop.py:31`, or ""."""
    for frame, line_number in entries:
        if PROJECT.file_of(frame).is_project_code:
            return PROJECT.line_of(frame, line_number)
    return ""
