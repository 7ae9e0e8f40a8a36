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

import contextlib
import sys
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cache
from typing import Any, Final, TypeVar

from pyredis_cluster.finders.guard.calls import CallWatch
from pyredis_cluster.finders.guard.django_sql import DjangoWatch
from pyredis_cluster.finders.guard.files import FileWatch
from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.guard.loops import LoopWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy
from pyredis_cluster.finders.guard.sqlalchemy_sql import SqlAlchemyWatch
from pyredis_cluster.finders.guard.unseen import UnseenWatch
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.interpreter.collector import CRASHES_WITH_PROFILER, PAUSE
from pyredis_cluster.interpreter.threads import find_threads

_T = TypeVar("_T")

_FREQUENT_EVENTS: Final = frozenset({"builtins.id", "object.__getattr__", "sys._getframe"})
"""Harmless audit events, several of which the profile function itself causes for each call."""
_OWN_CODE_EVENT: Final = "pyredis_cluster.run_own_code"
_WATCHING: Final[list[Guard]] = []
"""The guards that get audit events. Python cannot remove an audit hook, so all of them share one."""
_HANDLERS: Final[dict[int, Mapping[str, Callable[..., None]]]] = {}
"""The checks of `outside.py` for single audit events, by the id of their mapping. They use the same hook."""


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
        self._calls = CallWatch(policy, self._files, self._network, self._handovers, self._unseen)
        self._profile_function = self._calls.on_profile_event
        self._server_thread_ids: set[int] = set()
        self._has_made_extra_calls = False

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Add the hooks and patches that detect side effects in sockets, event loops and ORMs.

        The block must cover a whole run of the test, including its fixtures.
        """
        _add_audit_hook()
        self._handovers.note_existing_workers()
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
        with self.install():
            yield
        self._handovers.note_rehearsed_queues()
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
                    if self._calls.is_on:  # False if the time limit has already stopped the test.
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
        self._server_thread_ids = find_threads("pyredis-cluster")
        self._policy.phase = phase
        self._calls.is_on = True
        threading.setprofile(self._profile_function)
        sys.setprofile(self._profile_function)
        _WATCHING.append(self)

    @contextlib.contextmanager
    def _stop_on_exit(self, *, then: Phase) -> Iterator[None]:
        """Stop receiving events when the block exits, and switch to the phase `then`."""
        previous_profile = sys.getprofile()
        previous_thread_profile = threading.getprofile()
        with PAUSE if CRASHES_WITH_PROFILER else contextlib.nullcontext():
            try:
                yield
            finally:
                self._policy.phase = then
                self._policy.is_tearing_down = False
                if self._calls.is_on:
                    _WATCHING.remove(self)
                    # The profiler of cProfile is not callable, and cannot be set again.
                    sys.setprofile(previous_profile if callable(previous_profile) else None)
                    threading.setprofile(previous_thread_profile)
                    # Only now, or this thread would keep our function as a stale one.
                    self._calls.is_on = False

    def on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Check one of Python's audit events for a side effect, except in our servers' threads.

        Also install our profile function in the current thread, if it is missing there.
        """
        if threading.get_ident() in self._server_thread_ids or event == "sys.setprofile":
            return
        if sys.getprofile() is not self._profile_function:
            sys.setprofile(self._profile_function)  # The thread is older than this guard.
        if handler := self._audit_handlers.get(event):
            handler(*arguments)
        else:
            self._unseen.check_audit_event(event, arguments)


def run_own_code(function: Callable[[], _T]) -> _T:
    """Call a function of the search itself without profiling it. Audit events and sockets are still checked.

    It runs inside our audit hook, which Python does not profile. `sys.setprofile` cannot serve as a switch,
    because Python 3.11 raises RuntimeError if two threads call it at once.
    """
    _add_audit_hook()
    results: list[_T] = []
    sys.audit(_OWN_CODE_EVENT, lambda: results.append(function()))
    return results[0]


def add_audit_handlers(handlers: Mapping[str, Callable[..., None]]) -> None:
    """From now on, pass the arguments of each audit event in `handlers` to its check, in all threads."""
    _add_audit_hook()
    _HANDLERS[id(handlers)] = handlers


def remove_audit_handlers(handlers: Mapping[str, Callable[..., None]]) -> None:
    """Undo `add_audit_handlers`."""
    _HANDLERS.pop(id(handlers), None)


@cache
def _add_audit_hook() -> None:
    """Register our audit hook with Python. The cache makes this happen only once."""
    sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    """Pass one of Python's audit events to all active guards."""
    # In a thread without a profile function, even these events are passed on, so that the guard sets one.
    if event in _FREQUENT_EVENTS and (not _WATCHING or sys.getprofile() is not None):
        return
    if event == _OWN_CODE_EVENT:
        arguments[0]()
        return
    for guard in _WATCHING:
        guard.on_audit_event(event, arguments)
    for handlers in list(_HANDLERS.values()):
        if handler := handlers.get(event):
            handler(*arguments)
