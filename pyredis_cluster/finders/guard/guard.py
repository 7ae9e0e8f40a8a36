"""Watches a run of a test for side effects, which are changes outside the test's process.

The race search repeats calls of the application. It can undo the changes of these *extra calls* on our
servers, but nowhere else. So an extra call may do only what we can observe and know to be harmless. Anything
that we cannot observe counts as a side effect. Four rules apply:

1. The test first runs without extra calls; this is its *rehearsal*. A call is repeated only if no side effect
   happened during or after it. Later ones count, because they may send data that the call has left in memory.
2. A call is moved to the position of another only if the same patches apply there (`patch_snapshot.py`).
3. If an extra call is still about to have a side effect, it is stopped with an exception.
4. After extra calls, the rest of the test and its teardown may only have the side effects of the rehearsal.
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

from pyredis_cluster.finders.guard.django_sql import DjangoWatch
from pyredis_cluster.finders.guard.files import WRITING_METHODS, FileWatch
from pyredis_cluster.finders.guard.handovers import HANDOVERS, HandoverWatch
from pyredis_cluster.finders.guard.loops import LoopWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy, SideEffectRefused
from pyredis_cluster.finders.guard.references import is_plain
from pyredis_cluster.finders.guard.sql import DRIVER_METHODS, check_driver_call, is_driver, is_driver_class
from pyredis_cluster.finders.guard.sqlalchemy_sql import SqlAlchemyWatch
from pyredis_cluster.finders.guard.unseen import UnseenWatch
from pyredis_cluster.finders.inject.call_scheduler import ScheduledCall
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.gates import GATE

_WATCHED_NAMES: Final = (
    WRITING_METHODS
    | DRIVER_METHODS
    | {name.rpartition(".")[2] for name in HANDOVERS}
    | {"send", "sendall", "handle", "start_new_thread"}
)
"""The names of the functions that need a closer look. They let the profile function skip others quickly."""
_FREQUENT_EVENTS: Final = frozenset({"builtins.id", "object.__getattr__", "sys._getframe"})
"""Harmless audit events, several of which the profile function itself causes for each call."""
_WATCHING: Final[list[Guard]] = []
"""The guards that get audit events. Python cannot remove an audit hook, so all of them share one."""


class Guard:
    """Detects the side effects of a test run, and reports them to `policy`, which may block them.

    It watches files, the network, SQL, threads and compiled code. Python's audit events show new files,
    connections and processes. A profile function (see `sys.setprofile`) shows the use of open files, SQL
    drivers and compiled code, and the start of background work.

    `is_flushed` says that Django empties its database after the test. The compiled code of
    `harmless_packages` is trusted. `allows_sql_writes` lets the calls that the search repeats write through
    SQLAlchemy.
    """

    def __init__(
        self,
        policy: SideEffectPolicy,
        *,
        is_flushed: bool,
        harmless_packages: Collection[str],
        allows_sql_writes: bool = False,
    ) -> None:
        self._policy = policy
        self._files = FileWatch(policy)
        self._handovers = HandoverWatch(policy)
        self._unseen = UnseenWatch(policy, harmless_packages)
        self._django = DjangoWatch(policy, is_flushed=is_flushed)
        self._network = NetworkWatch(policy)
        self._loops = LoopWatch(policy, self._network, self._handovers)
        self.sqlalchemy = SqlAlchemyWatch(policy, allows_writes=allows_sql_writes)
        self._audit_handlers = self._files.handlers | self._network.handlers
        self._drivers = {name for name in list(sys.modules) if "." not in name and is_driver(name)}
        self._profile_function = self._on_profile_event
        self._server_thread_ids: set[int | None] = set()
        self._is_watching = False
        self._has_made_extra_calls = False

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Add the hooks and patches that detect side effects in sockets, event loops and ORMs.

        The block must cover a whole run of the test, including its fixtures.
        """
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
        """Like `install`, for the rehearsal, the run that only records side effects.

        On exit, also report the threads and executor jobs that the test has left running.
        """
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

        Entering it starts nothing: watching begins at `refuse_effects`, and stops when this context exits.
        """
        return self._stop_on_exit(then=Phase.UNWATCHED)

    @contextlib.contextmanager
    def refuse_effects(self) -> Iterator[None]:
        """Block and report all side effects during the block, in which the search repeats calls.

        Afterwards, the test may only have the side effects that it had in the rehearsal, its earlier run
        without repeated calls. Use this inside `guard_test`.
        """
        self._has_made_extra_calls = True
        try:
            with self._files.watch_open_files():
                self._start(Phase.EXTRA_CALLS)
                try:
                    yield
                finally:
                    if self._is_watching:  # False if the time limit has already stopped the test.
                        self._policy.phase = Phase.REST
        finally:
            self.sqlalchemy.release_locks()

    @contextlib.contextmanager
    def watch_teardown(self) -> Iterator[None]:
        """Watch the fixtures' teardown for side effects during the block.

        This applies only after `observe_test` or `refuse_effects`. In other runs, nothing is watched.
        """
        phase = self._policy.phase
        follows_rehearsal = phase is Phase.TEARDOWN
        if not follows_rehearsal and not self._has_made_extra_calls:
            yield
            return
        with self._stop_on_exit(then=phase):
            self._policy.is_tearing_down = True
            self._start(Phase.LAST_TEARDOWN if self._has_made_extra_calls else Phase.TEARDOWN)
            yield

    def find_unwatched_connection(self) -> Obstacle | None:
        """Look for an open connection to the outside that compiled code could use without our noticing.

        If there is one, return it as a reason not to repeat calls. Otherwise, return None.
        """
        return self._loops.find_unwatched_transport() or self._network.find_unwatched_connection()

    def _start(self, phase: Phase) -> None:
        """Switch to `phase`, and start receiving audit and profile events. Use inside `_stop_on_exit`."""
        self._server_thread_ids = {
            thread.ident for thread in threading.enumerate() if thread.name == "pyredis-cluster"
        }
        self._policy.phase = phase
        self._is_watching = True
        threading.setprofile(self._profile_function)
        sys.setprofile(self._profile_function)
        _WATCHING.append(self)

    @contextlib.contextmanager
    def _stop_on_exit(self, *, then: Phase) -> Iterator[None]:
        """Stop receiving events when the block exits, and switch to the phase `then`."""
        previous_profile = sys.getprofile()
        previous_thread_profile = threading.getprofile()
        try:
            yield
        finally:
            self._policy.phase = then
            self._policy.is_tearing_down = False
            if self._is_watching:
                _WATCHING.remove(self)
                self._is_watching = False
                # The profiler of cProfile is not callable, and cannot be set again.
                sys.setprofile(previous_profile if callable(previous_profile) else None)
                threading.setprofile(previous_thread_profile)

    def on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Check one of Python's audit events for a side effect, except in our servers' threads.

        Also install our profile function in the current thread, if it is missing there.
        """
        if threading.get_ident() in self._server_thread_ids or event == "sys.setprofile":
            return
        # The thread may be older than this guard. Python also removes a profile function that has raised.
        if sys.getprofile() is not self._profile_function:
            sys.setprofile(self._profile_function)
        if handler := self._audit_handlers.get(event):
            handler(*arguments)
        else:
            self._unseen.check_audit_event(event, arguments)

    def _on_profile_event(self, frame: FrameType, event: str, argument: Any) -> None:
        """Check each function call and return value for side effects. This is the `sys.setprofile` hook.

        Other threads may still call it after the guard has stopped.
        """
        if not self._is_watching:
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
        """Check a call of a C function that may write, send, run SQL or start background work."""
        name = function.__name__
        receiver = function.__self__
        if name in WRITING_METHODS:
            self._files.check_write(receiver)
        elif name in DRIVER_METHODS and is_driver_class(type(receiver)):
            check_driver_call(receiver, self._policy)
        elif name in ("put", "put_nowait") and isinstance(receiver, queue.SimpleQueue):
            self._handovers.check(caller, receiver)
        elif name in ("send", "sendall") and isinstance(receiver, _socket.socket):
            self._network.check_socket(receiver)
        elif name == "start_new_thread":
            self._handovers.check(caller)

    def _check_python_call(self, frame: FrameType) -> None:
        """Check whether a Python function that starts or resumes uses SQL, background work or compiled code.

        Also abort the function if it belongs to a repeated call that is still running after the race search.
        """
        if self._policy.phase is not Phase.EXTRA_CALLS and isinstance(GATE.get(), ScheduledCall):
            _stop_if_abandoned(frame)
        code = frame.f_code
        if code.co_name in _WATCHED_NAMES:
            self._check_watched_function(frame)
        if frame.f_globals.get("__name__") in self._handovers.worker_modules:
            self._handovers.check_worker_call(frame)
        self._unseen.check_python_call(frame, code)

    def _check_watched_function(self, frame: FrameType) -> None:
        """Check a call of a Python function that may run SQL, start background work or send a log record."""
        code = frame.f_code
        if code.co_name in DRIVER_METHODS and frame.f_globals.get("__package__") in self._drivers:
            check_driver_call(None, self._policy)
        elif code.co_qualname in HANDOVERS and PROJECT.role_of(frame) is Role.MACHINERY:
            self._handovers.check(frame.f_back, frame.f_locals.get("self"))
        elif code.co_qualname == "Handler.handle" and frame.f_globals.get("__name__") == "logging":
            self._handovers.check_log_handler(frame.f_locals["self"])


def _stop_if_abandoned(frame: FrameType) -> None:
    """Abort a repeated call that had hung, and that wakes up after the race search has ended.

    The call must not go on, because the test's mocks may be gone by now. So raise SideEffectRefused as soon
    as `frame` is project code. In a thread that runs no repeated call, only remove the profile function.
    """
    if not isinstance(GATE.get(), ScheduledCall):
        sys.setprofile(None)
    elif PROJECT.file_of(frame).is_project_code:
        raise SideEffectRefused("the pair is over")


@cache
def _add_audit_hook() -> None:
    """Register our audit hook with Python. The cache makes this happen only once."""
    sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    """Pass one of Python's audit events to all active guards."""
    # In a thread without a profile function, even these events are passed on, so that the guard sets one.
    if event in _FREQUENT_EVENTS and sys.getprofile() is not None:
        return
    for guard in _WATCHING:
        guard.on_audit_event(event, arguments)
