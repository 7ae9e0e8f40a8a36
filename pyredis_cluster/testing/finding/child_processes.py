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

_MOST_ROUNDS: Final = 5
"""A process may fork once more before it is killed."""


class ChildProcesses:
    """The processes that this thread and new threads start from now on. Older threads may serve a pool."""

    newest: ClassVar[ChildProcesses | None] = None

    def __init__(self) -> None:
        self._roll = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        self._identity = os.fstat(self._roll.fileno())
        self._older_threads = {each.ident for each in threading.enumerate()} - {threading.get_ident()}
        self._older = _own_children()

    @classmethod
    def enrol(cls) -> None:
        """Note this process, which has just been forked."""
        self, cls.newest = cls.newest, None
        if self is None or threading.get_ident() in self._older_threads:
            return
        with contextlib.suppress(OSError):
            # A daemon closes all files, and may have opened another one with this number.
            if os.path.samestat(self._identity, os.fstat(self._roll.fileno())):
                self._lock(os.getpid())
                self._roll.write(b"%d " % os.getpid())
                cls.newest, self._older_threads = self, set()

    def _lock(self, process_id: int) -> bool:
        import fcntl

        try:
            fcntl.lockf(self._roll, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, process_id)
        except (BlockingIOError, PermissionError):
            return False
        return True

    def living(self) -> set[int]:
        """The ids of the processes, except the workers of pools."""
        self._roll.seek(0)
        forked = {each for each in map(int, self._roll.read().split()) if not self._lock(each)}
        return (forked | (_own_children() - self._older)) - _pool_workers()

    def kill(self, only: set[int] | None = None) -> None:
        """Kill the processes, or those among `only`, with their descendants. Then `close`."""
        for _ in range(_MOST_ROUNDS):
            if not (living := self.living() if only is None else self.living() & only):
                break
            for process_id in living:
                _kill_tree(process_id)
        self.close()

    def close(self) -> None:
        """Forget the processes."""
        self._roll.close()


class ChildProcessHooks:
    """The part of a plugin that watches the processes of runs with faults."""

    _process_id: int | None = None

    @contextlib.contextmanager
    def ending_processes(self, config: pytest.Config, has_failed: Callable[[], object]) -> Iterator[None]:
        """A context for one run. If it passes, later tests may need its processes, which end with pytest."""
        outer, ChildProcesses.newest, self._process_id = ChildProcesses.newest, ChildProcesses(), os.getpid()
        try:
            yield
        finally:
            self.exit_if_forked(sys.exception())
            children, ChildProcesses.newest, self._process_id = ChildProcesses.newest, outer, None
            if has_failed():
                children.kill()
            elif living := children.living():
                config.add_cleanup(lambda: children.kill(living))
            else:
                children.close()

    def exit_if_forked(self, error: BaseException | None) -> None:
        """End a child that a fault has thrown out of the test. It would go on as a second pytest."""
        if self._process_id not in (None, os.getpid()):
            if isinstance(error, SystemExit) and isinstance(code := error.code or 0, int):
                os._exit(code)
            os._exit(int(error is not None))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any) -> Generator[None, Any, None]:
        """Spare the processes of fixtures that outlive the run. pytest sets these up first."""
        yield
        if fixturedef.scope != "function" and self._process_id and (spared := ChildProcesses.newest):
            ChildProcesses.newest = ChildProcesses()
            spared.close()


def _children(process_id: int, thread: int | str = "*") -> set[int]:
    found: set[int] = set()
    with contextlib.suppress(OSError):
        for path in Path(f"/proc/{process_id}/task").glob(f"{thread}/children"):
            found.update(map(int, path.read_bytes().split()))
    return found


def _pool_workers() -> set[int | None]:
    """Pools start workers on demand, and break or hang if one is killed. Python ends them at its exit."""
    executors = list(getattr(sys.modules.get("concurrent.futures.process"), "_threads_wakeups", ()))
    workers = {each.pid for each in multiprocessing.active_children() if "PoolWorker-" in each.name}
    return workers.union(*(each.processes for each in executors))


def _own_children() -> set[int]:
    started = {each.pid for each in multiprocessing.active_children() if each.pid}
    return started | _children(os.getpid(), threading.get_native_id())


def _kill_tree(process_id: int) -> None:
    children = _children(process_id)
    known = {each.pid: each for each in multiprocessing.active_children()}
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
    os.register_at_fork(after_in_child=ChildProcesses.enrol)
