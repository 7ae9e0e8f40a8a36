"""Watches a run of a test for effects outside its process.

An extra call may do only what we can see and know to be harmless. The search restores our servers, and
nothing else. So anything that cannot be seen counts as an outside effect, and four rules apply:

1. A call is repeated only if a rehearsal of its test had no outside effect from that call on. Later effects
   count, because the test may send off what the call has left in memory.
2. A call is moved to the position of another only if the same patches apply there (`patch_snapshot.py`).
3. If an extra call is about to have an outside effect all the same, it is ended with an exception.
4. After extra calls, the rest of the test and its teardown may only have the effects of the rehearsal.
"""

from __future__ import annotations

import _socket
import contextlib
import queue
import sys
import threading
from collections.abc import Collection, Iterator
from concurrent.futures import Future
from functools import cache
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.guard.boundary import Phase, SideEffectPolicy, SideEffectRefused
from pyredis_cluster.finders.guard.django_sql import DjangoWatch
from pyredis_cluster.finders.guard.files import WRITING_METHODS, FileWatch
from pyredis_cluster.finders.guard.handovers import HANDOVERS, HandoverWatch
from pyredis_cluster.finders.guard.loops import LoopWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.references import is_plain
from pyredis_cluster.finders.guard.sql import DRIVER_METHODS, check_driver_call, is_driver, is_driver_class
from pyredis_cluster.finders.guard.sqlalchemy_sql import SqlAlchemyWatch
from pyredis_cluster.finders.guard.unseen import UnseenWatch
from pyredis_cluster.finders.inject.stage import ScheduledCall
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.gates import GATE

_WATCHED_NAMES: Final = (
    WRITING_METHODS
    | DRIVER_METHODS
    | {name.rpartition(".")[2] for name in HANDOVERS}
    | {"send", "sendall", "handle", "start_new_thread"}
)
"""The profile function sees every call, and so must dismiss all others quickly."""
_FREQUENT_EVENTS: Final = frozenset({"builtins.id", "object.__getattr__", "sys._getframe"})
"""Harmless audit events, several of which the profile function itself causes for each call."""
_WATCHING: Final[list[Guard]] = []
"""The guards that get audit events. Python cannot remove an audit hook, so all of them share one."""


class Guard:
    """Detects the side effects of a test run, and reports them to `boundary`, which may block them.

    It watches files, the network, SQL, threads and compiled code. Python's audit events show new files,
    connections and processes. A profile function shows the use of open files, SQL drivers and compiled code,
    and the start of background work.
    """

    def __init__(
        self,
        boundary: SideEffectPolicy,
        *,
        is_flushed: bool,
        harmless_packages: Collection[str],
        allows_sql_writes: bool = False,
    ) -> None:
        self._boundary = boundary
        self._files = FileWatch(boundary)
        self._handovers = HandoverWatch(boundary)
        self._unseen = UnseenWatch(boundary, harmless_packages)
        self._django = DjangoWatch(boundary, is_flushed=is_flushed)
        self._network = NetworkWatch(boundary)
        self._loops = LoopWatch(boundary, self._network, self._handovers)
        self.sqlalchemy = SqlAlchemyWatch(boundary, allows_writes=allows_sql_writes)
        self._handlers = self._files.handlers | self._network.handlers
        self._drivers = {name for name in list(sys.modules) if "." not in name and is_driver(name)}
        self._profile = self._on_profile_event
        self._our_threads: set[int | None] = set()
        self._is_on = False
        self._has_made_extra_calls = False

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Install the watches for a whole run of the test, including its fixtures."""
        _add_audit_hook()
        with (
            self._network.install(),
            self._loops.install(),
            self._django.install(),
            self.sqlalchemy.install(),
        ):
            yield

    @contextlib.contextmanager
    def install_for_rehearsal(self) -> Iterator[None]:
        """Install the watches, and on exit report any background work that outlives the run."""
        self._handovers.note_existing_workers()
        with self.install():
            yield
        self._handovers.check_leftovers()

    @contextlib.contextmanager
    def observe_test(self) -> Iterator[None]:
        """Watch the test's body during the block, and record its side effects without blocking them."""
        with self._stop_on_exit(then=Phase.TEARDOWN):
            self._start(Phase.TEST)
            yield

    def guard_test(self) -> contextlib.AbstractContextManager[None]:
        """Return a context manager for the body of a test whose calls the search repeats.

        Watching begins only with `refuse_effects`, and ends when this context exits.
        """
        return self._stop_on_exit(then=Phase.UNWATCHED)

    @contextlib.contextmanager
    def refuse_effects(self) -> Iterator[None]:
        """Block and report all side effects during the block, in which the search repeats calls.

        Afterwards, the test may only have the side effects of its rehearsal. Use this inside `guard_test`.
        """
        self._has_made_extra_calls = True
        try:
            with self._files.watch_open_files():
                self._start(Phase.EXTRA_CALLS)
                try:
                    yield
                finally:
                    if self._is_on:  # The time limit may have ended the test before this task.
                        self._boundary.phase = Phase.REST
        finally:
            self.sqlalchemy.release_locks()

    @contextlib.contextmanager
    def watch_teardown(self) -> Iterator[None]:
        """Watch the fixtures' teardown for side effects during the block.

        This applies in the rehearsal, and after the search has repeated calls. In other runs, it does
        nothing.
        """
        phase = self._boundary.phase
        if phase is not Phase.TEARDOWN and not self._has_made_extra_calls:
            yield
            return
        with self._stop_on_exit(then=phase):
            self._boundary.is_tearing_down = True
            self._start(Phase.LAST_TEARDOWN if self._has_made_extra_calls else Phase.TEARDOWN)
            yield

    def find_unwatched_connection(self) -> Obstacle | None:
        """Return an obstacle if compiled code has an outside connection that we cannot watch."""
        return self._loops.find_unwatched_transport() or self._network.find_unwatched_connection()

    def _start(self, phase: Phase) -> None:
        """Start receiving audit and profile events. Call this inside `_stop_on_exit`."""
        self._our_threads = {
            thread.ident for thread in threading.enumerate() if thread.name == "pyredis-cluster"
        }
        self._boundary.phase = phase
        self._is_on = True
        threading.setprofile(self._profile)
        sys.setprofile(self._profile)
        _WATCHING.append(self)

    @contextlib.contextmanager
    def _stop_on_exit(self, *, then: Phase) -> Iterator[None]:
        """Stop receiving events when the block exits, and switch to the phase `then`."""
        previous_profile = sys.getprofile()
        previous_thread_profile = threading.getprofile()
        try:
            yield
        finally:
            self._boundary.phase = then
            self._boundary.is_tearing_down = False
            if self._is_on:
                _WATCHING.remove(self)
                self._is_on = False
                # The profiler of cProfile is not callable, and cannot be set again.
                sys.setprofile(previous_profile if callable(previous_profile) else None)
                threading.setprofile(previous_thread_profile)

    def on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Pass an audit event of any thread to the watch that handles it."""
        if threading.get_ident() in self._our_threads or event == "sys.setprofile":
            return
        # The thread may be older than this guard. Python also removes a profile function that has raised.
        if sys.getprofile() is not self._profile:
            sys.setprofile(self._profile)
        if handler := self._handlers.get(event):
            handler(*arguments)
        else:
            self._unseen.check_audit_event(event, arguments)

    def _on_profile_event(self, frame: FrameType, event: str, argument: Any) -> None:
        """Check each call and return. Other threads may still call this after the guard has stopped."""
        if not self._is_on:
            _stop_if_abandoned(frame)
        elif event == "c_call":
            if argument.__name__ in _WATCHED_NAMES:
                self._check_compiled_call(argument, frame)
            self._unseen.check_built_in_call(argument, frame)
        elif event == "call":
            self._check_python_call(frame)
        elif event == "return" and not is_plain(argument):
            if type(argument) is Future and frame.f_code.co_qualname == "ThreadPoolExecutor.submit":
                self._handovers.note_future(argument, frame.f_back)
            self._unseen.check_return_value(argument, frame)

    def _check_compiled_call(self, function: Any, caller: FrameType) -> None:
        """Check whether a compiled function writes, sends, uses a SQL driver, or hands work over."""
        name = function.__name__
        receiver = function.__self__
        if name in WRITING_METHODS:
            self._files.check_write(receiver)
        elif name in DRIVER_METHODS and is_driver_class(type(receiver)):
            check_driver_call(receiver, self._boundary)
        elif name in ("put", "put_nowait") and isinstance(receiver, queue.SimpleQueue):
            self._handovers.check(caller, receiver)
        elif name in ("send", "sendall") and isinstance(receiver, _socket.socket):
            self._network.check_socket(receiver)
        elif name == "start_new_thread":
            self._handovers.check(caller)

    def _check_python_call(self, frame: FrameType) -> None:
        """Check a Python function that starts or resumes for SQL, background work and compiled code.

        Also abort it if it belongs to a repeated call that should have ended by now.
        """
        if self._boundary.phase is not Phase.EXTRA_CALLS and isinstance(GATE.get(), ScheduledCall):
            _stop_if_abandoned(frame)
        code = frame.f_code
        if code.co_name in _WATCHED_NAMES:
            self._check_watched_function(frame)
        if frame.f_globals.get("__name__") in self._handovers.worker_modules:
            self._handovers.check_worker_call(frame)
        self._unseen.check_python_call(frame, code)

    def _check_watched_function(self, frame: FrameType) -> None:
        """Check whether a Python function belongs to a SQL driver, or hands work to the background."""
        code = frame.f_code
        if code.co_name in DRIVER_METHODS and frame.f_globals.get("__package__") in self._drivers:
            check_driver_call(None, self._boundary)
        elif code.co_qualname in HANDOVERS and PROJECT.role_of(frame) is Role.MACHINERY:
            self._handovers.check(frame.f_back, frame.f_locals.get("self"))
        elif code.co_qualname == "Handler.handle" and frame.f_globals.get("__name__") == "logging":
            self._handovers.check_log_handler(frame.f_locals["self"])


def _stop_if_abandoned(frame: FrameType) -> None:
    """Raise Refused in a repeated call that had hung, and wakes up after the race search has ended.

    It must not go on, because the test's mocks may be gone by now. In any other thread, only remove the
    profile function.
    """
    if not isinstance(GATE.get(), ScheduledCall):
        sys.setprofile(None)
    elif PROJECT.file_of(frame).is_project_code:
        raise SideEffectRefused("the pair is over")


@cache
def _add_audit_hook() -> None:
    sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    """Pass one of Python's audit events to all active guards."""
    # Without a profile function, any event is a chance to set one.
    if event in _FREQUENT_EVENTS and sys.getprofile() is not None:
        return
    for guard in _WATCHING:
        guard.on_audit_event(event, arguments)
