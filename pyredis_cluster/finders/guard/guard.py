"""Watches a run of a test for effects outside its process.

An extra call may do only what the test's own call could do. The search restores our servers, and nothing
else. So three rules apply:

1. A call is repeated only if a rehearsal of its test had no outside effect from that call on. Later effects
   count, because the test may send off what the call has left in memory.
2. A call is moved to the place of another only if it has the same surroundings there (`surroundings.py`).
3. If an extra call is about to have an outside effect all the same, it is ended with an exception.
"""

from __future__ import annotations

import contextlib
import queue
import sys
import threading
from collections.abc import Iterator
from functools import cache
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.guard.boundary import Boundary, Phase, Refused
from pyredis_cluster.finders.guard.django_sql import DjangoWatch
from pyredis_cluster.finders.guard.files import WRITING_METHODS, FileWatch
from pyredis_cluster.finders.guard.handovers import HANDOVERS, HandoverWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.sql import DRIVER_METHODS, check_driver_call, is_driver, is_of_driver
from pyredis_cluster.finders.guard.sqlalchemy_sql import SqlAlchemyWatch
from pyredis_cluster.finders.inject.stage import Actor
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.gates import GATE

_WATCHED_NAMES: Final = WRITING_METHODS | DRIVER_METHODS | {name.rpartition(".")[2] for name in HANDOVERS}
"""The profile function sees every call, and so must dismiss all others quickly."""
_WATCHING: Final[list[Guard]] = []
"""The guards that get audit events. Python cannot remove an audit hook, so all of them share one."""


class Guard:
    """Reports effects to `boundary`. For the options, see the watches that get them.

    Audit events show new files, connections and processes. A profile function shows the use of open files
    and of SQL drivers, and work that is handed to the background.
    """

    def __init__(
        self,
        boundary: Boundary,
        *,
        is_flushed: bool,
        handover_lines: set[str],
        allows_sql_writes: bool = False,
    ) -> None:
        self._boundary = boundary
        self._files = FileWatch(boundary)
        self._handovers = HandoverWatch(boundary, handover_lines)
        self._django = DjangoWatch(boundary, is_flushed=is_flushed)
        self.network = NetworkWatch(boundary)
        self.sqlalchemy = SqlAlchemyWatch(boundary, allows_writes=allows_sql_writes)
        self._handlers = self._files.handlers | self.network.handlers
        self._drivers = {name for name in list(sys.modules) if "." not in name and is_driver(name)}
        self._profile = self._on_profile_event
        self._our_threads: set[int | None] = set()
        self._is_on = False

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """A context for a whole run of the test, with its fixtures."""
        _add_audit_hook()
        with self.network.installed(), self._django.installed(), self.sqlalchemy.installed():
            yield

    @contextlib.contextmanager
    def observing(self) -> Iterator[None]:
        """A context for the test's own code, whose effects are reported and take place."""
        with self._watching(Phase.TEST, then=Phase.TEARDOWN):
            yield

    @contextlib.contextmanager
    def refusing(self) -> Iterator[None]:
        """A context for extra calls, whose effects are reported and refused."""
        try:
            with self._files.watching_open_files(), self._watching(Phase.EXTRA_CALLS, then=Phase.UNWATCHED):
                yield
        finally:
            self.sqlalchemy.release_locks()

    @contextlib.contextmanager
    def _watching(self, phase: Phase, *, then: Phase) -> Iterator[None]:
        """A context in which this guard gets audit and profile events. `then` is the phase after it."""
        previous_profile = sys.getprofile()
        previous_thread_profile = threading.getprofile()
        self._our_threads = {
            thread.ident for thread in threading.enumerate() if thread.name == "pyredis-cluster"
        }
        self._boundary.phase = phase
        self._is_on = True
        threading.setprofile(self._profile)
        sys.setprofile(self._profile)
        _WATCHING.append(self)
        try:
            yield
        finally:
            _WATCHING.remove(self)
            self._is_on = False
            self._boundary.phase = then
            # The profiler of cProfile is not callable, and cannot be set again.
            sys.setprofile(previous_profile if callable(previous_profile) else None)
            threading.setprofile(previous_thread_profile)

    def on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Check an event of any thread."""
        if threading.get_ident() in self._our_threads or event == "sys.setprofile":
            return
        # The thread may be older than this guard. Python also removes a profile function that has raised.
        if sys.getprofile() is not self._profile:
            sys.setprofile(self._profile)
        if handler := self._handlers.get(event):
            handler(*arguments)

    def _on_profile_event(self, frame: FrameType, event: str, argument: Any) -> None:
        """Check each call of a function with a watched name. Threads may call this after the watch."""
        if not self._is_on:
            _stop_if_abandoned(frame)
        elif event == "c_call":
            if argument.__name__ in _WATCHED_NAMES:
                self._calls_compiled(argument, frame)
        elif event == "call" and frame.f_code.co_name in _WATCHED_NAMES:
            self._enters(frame)

    def _calls_compiled(self, function: Any, caller: FrameType) -> None:
        """Check whether a compiled function writes to a file, uses a SQL driver, or fills a queue."""
        name = function.__name__
        if name in WRITING_METHODS:
            self._files.writes_to(function.__self__)
        elif name in DRIVER_METHODS and is_of_driver(type(function.__self__)):
            check_driver_call(function.__self__, self._boundary)
        elif name in ("put", "put_nowait") and isinstance(function.__self__, queue.SimpleQueue):
            self._handovers.check(caller)

    def _enters(self, frame: FrameType) -> None:
        """Check whether a Python function belongs to a SQL driver, or hands work to the background."""
        code = frame.f_code
        if code.co_name in DRIVER_METHODS and frame.f_globals.get("__package__") in self._drivers:
            check_driver_call(None, self._boundary)
        elif code.co_qualname in HANDOVERS and PROJECT.role_of(frame) is Role.MACHINERY:
            self._handovers.check(frame.f_back)


def _stop_if_abandoned(frame: FrameType) -> None:
    """End an extra call that hung, and wakes up after its pair: the test's patches may be gone by now."""
    if not isinstance(GATE.get(), Actor):
        sys.setprofile(None)
    elif PROJECT.file_of(frame).is_users:
        raise Refused("the pair is over")


@cache
def _add_audit_hook() -> None:
    sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    for guard in _WATCHING:
        guard.on_audit_event(event, arguments)
