"""Checks each function call of a guarded run, and passes those that matter to the other watches."""

from __future__ import annotations

import _socket
import builtins
import queue
import sys
from collections.abc import Callable
from concurrent.futures import Future
from types import BuiltinMethodType, CodeType, FrameType, FunctionType
from typing import Any, Final

from pyredis_cluster.finders import stale_hooks
from pyredis_cluster.finders.guard.call_stack import is_in_extra_call
from pyredis_cluster.finders.guard.drivers import (
    DRIVER_METHODS,
    check_driver_call,
    is_driver,
    is_driver_class,
    is_in_driver,
)
from pyredis_cluster.finders.guard.files import WRITING_METHODS, FileWatch
from pyredis_cluster.finders.guard.handovers import HANDOVERS, HandoverWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy, SideEffectRefused
from pyredis_cluster.finders.guard.references import methods_among
from pyredis_cluster.finders.guard.unseen import UnseenWatch
from pyredis_cluster.finders.project import PROJECT, Role, package_of

_QUEUE_METHODS: Final = ("put", "put_nowait")
_SOCKET_METHODS: Final = ("send", "sendall")
_WATCHED_NAMES: Final = WRITING_METHODS.union(
    DRIVER_METHODS, _QUEUE_METHODS, _SOCKET_METHODS, ["start_new_thread"]
)
"""The names of the compiled functions that may write, run SQL, send or start background work."""
_TAKE_CALLBACKS: Final = ("Thread.__init__", "BaseDatabaseWrapper.on_commit")
"""Like the functions in `HANDOVERS`, these get a function that is called later."""
_DATA_TYPES: Final = frozenset(
    {bool, int, float, str, bytes, tuple, list, dict, set, frozenset, FunctionType}
)
"""The methods of these types are harmless. They make up most calls, and their instances most results."""
_ABANDONED: Final = "the bug search stopped this repeated call, because its race check has ended"

_Check = Callable[[FrameType], None]


class CallWatch:
    """Has the profile function, which sees the use of open files, SQL drivers, threads and compiled code.

    Other threads keep their profile function after a run, so it checks calls only while `is_on` is set.
    """

    def __init__(
        self,
        policy: SideEffectPolicy,
        files: FileWatch,
        network: NetworkWatch,
        handovers: HandoverWatch,
        unseen: UnseenWatch,
    ) -> None:
        self.is_on = False
        self._policy = policy
        self._files = files
        self._network = network
        self._handovers = handovers
        self._unseen = unseen
        self._checks: dict[int, list[_Check]] = {}
        """The checks that each call of a function needs, by the id of its code. Most functions need none."""
        self._known_code: list[CodeType] = []
        """Keeps the ids in `_checks` from being reused."""

    def on_profile_event(self, frame: FrameType, event: str, argument: Any) -> None:
        """Check a call or a return value. This runs twice for each call, so the usual cases end here."""
        if not self.is_on:
            _stop_or_release_thread(frame)
            return
        try:
            if event == "call":
                checks = self._checks.get(id(frame.f_code))
                if checks is None:
                    checks = self._choose_checks(frame)
                for check in checks:
                    check(frame)
            elif event == "c_call":
                owner = argument.__self__
                # Check the metaclass first, because a custom one may make the class unhashable.
                cls = type(owner)
                if owner is not builtins and not (type(cls) is type and cls in _DATA_TYPES):
                    self._check_compiled_call(argument, frame)
            elif event == "return" and argument is not None:
                cls = type(argument)
                if not (type(cls) is type and cls in _DATA_TYPES):
                    self._check_return_value(argument, frame)
        except (SideEffectRefused, PermissionError):
            _reinstall_profile_function(frame)
            raise

    def _choose_checks(self, frame: FrameType) -> list[_Check]:
        """Decide which checks all calls of a frame's function need, and remember that."""
        code = frame.f_code
        checks: list[_Check] = []
        if PROJECT.file_of(frame).is_project_code:
            checks.append(self._stop_if_abandoned)
        if check := self._choose_check_by_name(frame):
            checks.append(check)
        if frame.f_globals.get("__name__") in self._handovers.worker_modules:
            checks.append(self._handovers.check_worker_call)
        if id(code) not in self._policy.rehearsed.harmless_code:
            checks.append(self._check_reachable_code)
        self._known_code.append(code)
        self._checks[id(code)] = checks
        return checks

    def _choose_check_by_name(self, frame: FrameType) -> _Check | None:
        """Return the check for a function that may write, run SQL, start background work or log, or None."""
        code = frame.f_code
        if code.co_name in WRITING_METHODS:
            return lambda frame: self._files.check_write(frame.f_locals.get("self"))
        if code.co_name in DRIVER_METHODS and is_driver(package_of(frame)):
            return lambda frame: check_driver_call(frame.f_locals.get("self"), self._policy)
        if code.co_qualname in HANDOVERS and PROJECT.role_of(frame) is Role.MACHINERY:
            return self._check_handover
        if code.co_qualname in _TAKE_CALLBACKS:
            return self._check_callbacks
        if code.co_qualname == "Handler.handle" and package_of(frame) == "logging":
            return lambda frame: self._handovers.check_log_handler(frame.f_locals["self"])
        return None

    def _stop_if_abandoned(self, frame: FrameType) -> None:
        """Abort a repeated call that had hung, and that wakes up during the rest of the test."""
        if self._policy.phase is not Phase.EXTRA_CALLS and is_in_extra_call():
            raise SideEffectRefused(_ABANDONED)

    def _check_reachable_code(self, frame: FrameType) -> None:
        """Check the compiled code that a function can reach. A library's function must pass only once."""
        if self._unseen.check_python_call(frame):
            self._policy.rehearsed.harmless_code[id(frame.f_code)] = frame.f_code
            self._choose_checks(frame)

    def _check_handover(self, frame: FrameType) -> None:
        self._handovers.check(frame.f_back, frame.f_locals.get("self"))
        self._check_callbacks(frame)

    def _check_callbacks(self, frame: FrameType) -> None:
        """Check the methods that a function hands over, as in `asyncio.to_thread(connection.commit)`.

        Python would not report their calls, because compiled code such as `partial` makes them.
        """
        for method in methods_among(list(frame.f_locals.values())):
            name = getattr(method, "__name__", "")
            if name in _QUEUE_METHODS:
                self._handovers.check_queue(method.__self__)
            elif type(method) is BuiltinMethodType and not is_in_driver():
                self._check_output(name, method.__self__, is_deferred=True)
                self._unseen.check_built_in_call(method, frame)

    def _check_compiled_call(self, function: Any, caller: FrameType) -> None:
        name = function.__name__
        if name in _WATCHED_NAMES:
            receiver = function.__self__
            if name == "start_new_thread" or isinstance(receiver, queue.SimpleQueue):
                self._handovers.check(caller, receiver)
            else:
                self._check_output(name, receiver)
        self._unseen.check_built_in_call(function, caller)

    def _check_output(self, name: str, receiver: object, *, is_deferred: bool = False) -> None:
        """Check a compiled method if it writes to a file, a database or a socket."""
        if name in WRITING_METHODS:
            self._files.check_write(receiver)
        elif name in DRIVER_METHODS and is_driver_class(type(receiver)):
            check_driver_call(receiver, self._policy, is_deferred=is_deferred)
        elif name in _SOCKET_METHODS and isinstance(receiver, _socket.socket):
            self._network.check_socket(receiver)

    def _check_return_value(self, value: object, frame: FrameType) -> None:
        if type(value) is Future and frame.f_code.co_qualname == "ThreadPoolExecutor.submit":
            self._handovers.note_future(value, frame.f_back)
        self._unseen.check_return_value(value, frame)


def _stop_or_release_thread(frame: FrameType) -> None:
    """Remove the profile function from a thread after the run, unless the thread runs a repeated call.

    Such a call had hung, and must not go on, because the test's mocks may be gone by now. So raise
    SideEffectRefused as soon as `frame` is project code.
    """
    stale_hooks.keep_profile_function()
    if not is_in_extra_call():
        sys.setprofile(None)
    elif PROJECT.file_of(frame).is_project_code:
        raise SideEffectRefused(_ABANDONED)


def _reinstall_profile_function(frame: FrameType) -> None:
    """Set the profile function again after Python has removed it for raising an exception in `frame`.

    The application may catch that exception, or have a `finally` block. A trace function learns of the
    exception before either runs, in `frame` or in its caller.
    """
    profile_function = sys.getprofile()
    thread_trace = sys.gettrace()
    frame_traces = {traced: traced.f_trace for traced in (frame, frame.f_back) if traced is not None}

    def restore(*_: object) -> None:
        for traced, trace in frame_traces.items():
            traced.f_trace = trace
        sys.settrace(thread_trace)
        sys.setprofile(profile_function)

    for traced in frame_traces:
        traced.f_trace = restore
    sys.settrace(restore)
