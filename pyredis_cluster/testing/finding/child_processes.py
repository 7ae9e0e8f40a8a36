"""Ends the processes that a run with a fault has left behind. They would take the jobs of later runs.

A forked process, at any depth, appends its id to a file and locks the byte at that offset. So it is found
after its parent has died, and never mistaken for a later process with the same id. Other processes are found
through `multiprocessing`, and on Linux in /proc.
"""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Generator, Iterator
from pathlib import Path
from typing import Any, ClassVar, Final

import pytest

_MAX_ROUNDS: Final = 5
"""A process may fork once more before it is killed."""


class ChildProcesses:
    """Tracks the child processes that one run of a test starts, so that they can be killed afterwards.

    Processes that older threads start are not tracked, because those threads may belong to a shared pool.
    """

    newest: ClassVar[ChildProcesses | None] = None

    def __init__(self) -> None:
        self._id_file = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        self._identity = os.fstat(self._id_file.fileno())
        self._older_threads = {thread.ident for thread in threading.enumerate()} - {threading.get_ident()}
        self._older_children = _own_children()

    @classmethod
    def register_forked_process(cls) -> None:
        """Register this process, which has just been forked, if it belongs to the current run."""
        children = cls.newest
        if children is not None and not children.add_this_process():
            cls.newest = None  # Its own children do not belong to the run either.

    def add_this_process(self) -> bool:
        """Register a newly forked process as belonging to this run, and return whether that was done.

        It writes its id to the shared file, and holds a lock there for as long as it lives. A process that an
        older thread has forked is not registered.
        """
        if threading.get_ident() in self._older_threads:
            return False
        try:
            # A daemon closes all files, and may have opened another one with this number.
            if not os.path.samestat(self._identity, os.fstat(self._id_file.fileno())):
                return False
            self._try_lock(os.getpid())
            self._id_file.write(b"%d " % os.getpid())
        except OSError:
            return False
        self._older_threads = set()  # They do not exist in this process.
        return True

    def _try_lock(self, process_id: int) -> bool:
        """Lock the file's byte for a process id. Returns False if that process is alive and holds it."""
        import fcntl

        try:
            fcntl.lockf(self._id_file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, process_id)
        except (BlockingIOError, PermissionError):
            return False
        return True

    def living_ids(self) -> set[int]:
        """Return the ids of the run's child processes that are still alive, except for workers of pools."""
        self._id_file.seek(0)
        registered = map(int, self._id_file.read().split())
        forked = {process_id for process_id in registered if not self._try_lock(process_id)}
        new_children = _own_children() - self._older_children
        return (forked | new_children) - _pool_workers()

    def kill(self, only: set[int] | None = None) -> None:
        """Kill the processes, or those among `only`, with their descendants. Then `close`."""
        for _ in range(_MAX_ROUNDS):
            living = self.living_ids()
            if only is not None:
                living &= only
            if not living:
                break
            for process_id in living:
                _kill_tree(process_id)
        self.close()

    def close(self) -> None:
        """Forget the processes."""
        self._id_file.close()


class ChildProcessHooks:
    """The part of the pytest plugin that kills the child processes which a run with a fault leaves behind."""

    _process_id: int | None = None
    """The id of pytest's process during a watched run; None between runs."""

    @contextlib.contextmanager
    def kill_leftover_processes(
        self, config: pytest.Config, has_failed: Callable[[], bool]
    ) -> Iterator[None]:
        """Kill the child processes of a run when the block exits, if the run has failed.

        If the run passes, later tests may need its processes, so they are killed when pytest exits.
        """
        outer = ChildProcesses.newest
        ChildProcesses.newest = ChildProcesses()
        self._process_id = os.getpid()
        try:
            yield
        finally:
            self.exit_if_forked(sys.exception())
            children = ChildProcesses.newest
            ChildProcesses.newest = outer
            self._process_id = None
            if has_failed():
                children.kill()
            elif living := children.living_ids():
                config.add_cleanup(lambda: children.kill(living))
            else:
                children.close()

    def exit_if_forked(self, error: BaseException | None) -> None:
        """If this is a child process that the test has forked, exit now.

        Otherwise, it would go on to run the rest of the pytest session. `error` determines the exit code.
        """
        if self._process_id not in (None, os.getpid()):
            os._exit(_exit_code(error))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any) -> Generator[None, Any, None]:
        """Stop tracking the processes started so far, after the setup of a class, module or session fixture.

        Later tests still need them. pytest sets such fixtures up before those of the test itself.
        """
        yield
        if fixturedef.scope == "function" or self._process_id is None:
            return
        spared = ChildProcesses.newest
        if spared is not None:
            ChildProcesses.newest = ChildProcesses()
            spared.close()


def _exit_code(error: BaseException | None) -> int:
    """Return the exit code of a Python program that ends with this exception, or with none."""
    if error is None:
        return 0
    if not isinstance(error, SystemExit):
        return 1
    if not error.code:
        return 0
    return error.code if isinstance(error.code, int) else 1


def _children(process_id: int, thread: int | str = "*") -> set[int]:
    """Return the ids of the children that one or all threads of a process have started.

    Empty without /proc.
    """
    found: set[int] = set()
    with contextlib.suppress(OSError):
        for path in Path(f"/proc/{process_id}/task").glob(f"{thread}/children"):
            found.update(map(int, path.read_bytes().split()))
    return found


def _pool_workers() -> set[int | None]:
    """Return the ids of the workers of process pools.

    A pool would break or hang if one of them were killed.
    """
    executors = list(getattr(sys.modules.get("concurrent.futures.process"), "_threads_wakeups", ()))
    workers = {child.pid for child in multiprocessing.active_children() if "PoolWorker-" in child.name}
    return workers.union(*(executor.processes for executor in executors))


def _own_children() -> set[int]:
    """Return the ids of the children of `multiprocessing`, and of any others that this thread has started."""
    started = {child.pid for child in multiprocessing.active_children() if child.pid}
    return started | _children(os.getpid(), threading.get_native_id())


def _kill_tree(process_id: int) -> None:
    """Kill a process and all its descendants."""
    children = _children(process_id)
    known = {child.pid: child for child in multiprocessing.active_children()}
    with contextlib.suppress(OSError):  # It has ended, or is the child of another process.
        if process := known.get(process_id):
            process.kill()
            process.join()
        elif sys.platform != "win32":
            os.kill(process_id, signal.SIGKILL)
            os.waitpid(process_id, 0)
    for child in children:
        _kill_tree(child)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=ChildProcesses.register_forked_process)
