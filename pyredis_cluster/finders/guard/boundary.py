"""Decides whether a side effect, such as a write to a file or to another server, is recorded or blocked."""

from __future__ import annotations

import contextlib
import os
import re
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from types import FrameType
from typing import Final

from pyredis_cluster.finders.inject.schedule import CallAborted
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record import tracer
from pyredis_cluster.finders.senders import frames_from

MOCK_IT: Final = "Replace that with a mock in the test, or check them with try_interleavings."
_RUNNERS: Final = frozenset({"pyredis_cluster", "_pytest", "pluggy", "xdist", "execnet", "pytest_timeout"})
_is_named_by_tempfile = re.compile(r"tmp[a-z0-9_]{8}").match


class Phase(Enum):
    """The stage of a test run, which decides whether a side effect is recorded or blocked."""

    UNWATCHED = auto()
    TEST = auto()
    """The test's body in the rehearsal. Side effects are recorded, and allowed."""
    TEARDOWN = auto()
    """The teardown of the fixtures in the rehearsal. It may also remove files and stop processes."""
    EXTRA_CALLS = auto()
    """The search is repeating calls of the test. All side effects are blocked."""
    REST = auto()
    """The rest of the test's body after the extra calls.

    Only side effects seen in the rehearsal are allowed.
    """
    LAST_TEARDOWN = auto()
    """The teardown of the fixtures after the extra calls, with the same restriction as `REST`."""


class SideEffectRefused(CallAborted):
    """Raised in application code to stop it just before a side effect that is not allowed.

    An example is a call that the search has repeated, and that is about to send a mail.
    """


@dataclass
class RehearsalResult:
    """What a test did in its rehearsal, the run without repeated calls.

    Later runs may do the same again: start background work at these lines, use these libraries, and have
    these side effects.
    """

    handover_lines: set[str] = field(default_factory=set)
    libraries: set[str] = field(default_factory=set)
    effects: set[tuple[str, str]] = field(default_factory=set)
    """The project's line and the advice of each effect. The reason may have a name or port that varies."""


class SideEffectPolicy:
    """Receives the side effects of a test run, and records or blocks them, depending on the `phase`.

    It also knows which files are temporary, and so may be changed freely. `on_effect` is called with each
    reported side effect. `scratch` is the directory that contains pytest's `tmp_path`.
    """

    def __init__(
        self,
        on_effect: Callable[[Obstacle], None],
        scratch: Path | None,
        rehearsed: RehearsalResult | None = None,
    ) -> None:
        self.phase = Phase.UNWATCHED
        self.is_tearing_down = False
        self.rehearsed = rehearsed or RehearsalResult()
        self._on_effect = on_effect
        self._project = Path(os.path.realpath(PROJECT.root))
        self._system_folder = Path(os.path.realpath(tempfile.gettempdir()))
        self._temporary: list[Path] = []
        for path in (scratch, sys.pycache_prefix, os.devnull):
            if path is not None:
                self.add_temporary(path)

    @property
    def is_watched(self) -> bool:
        """Whether the test's body, or a call that the search repeats, is running under the guard."""
        return self.phase in (Phase.TEST, Phase.EXTRA_CALLS, Phase.REST)

    @property
    def sees_effects(self) -> bool:
        """Whether side effects are checked now: in the test's body, a repeated call or the teardown."""
        return self.is_watched or self.is_tearing_down

    @property
    def is_rehearsal(self) -> bool:
        """Whether this is the rehearsal, the run in which side effects are recorded but never blocked."""
        return self.phase in (Phase.TEST, Phase.TEARDOWN)

    def report_effect(self, effect: Obstacle) -> None:
        """Handle a side effect that is about to happen.

        In the rehearsal, pass it to `on_effect` and remember it. In a call that the search repeats, pass it
        to `on_effect` and raise Refused. In the rest of that test, allow it only if the rehearsal had it too.
        """
        if self.phase in (Phase.REST, Phase.LAST_TEARDOWN):
            self._refuse_if_new(effect)
            return
        self._on_effect(effect)
        if self.phase is Phase.EXTRA_CALLS:
            raise SideEffectRefused(effect.reason)
        if self.is_rehearsal:
            self.rehearsed.effects.add((_current_project_line(), effect.advice))

    def _refuse_if_new(self, effect: Obstacle) -> None:
        """Block a side effect, unless the same line had the same kind of side effect in the rehearsal.

        Raises Refused, or PermissionError during teardown. `on_effect` is not called, so that the races found
        before this point are still reported.
        """
        if (_current_project_line(), effect.advice) in self.rehearsed.effects:
            return
        if self.phase is Phase.LAST_TEARDOWN:  # After a BaseException, pytest would skip the other fixtures.
            raise PermissionError(effect.reason)
        raise SideEffectRefused(effect.reason)

    def add_temporary(self, path: str | Path) -> None:
        """Treat a file or folder as temporary, so that extra calls may change it."""
        self._temporary.append(Path(os.path.realpath(path)))

    def is_temporary(self, name: str) -> bool:
        """Return whether a file is only for this run of the tests, so that extra calls may change it."""
        path = Path(os.path.realpath(name))
        if "__pycache__" in path.parts or any(map(path.is_relative_to, self._temporary)):
            return True
        if path.is_relative_to(self._project) or self._system_folder not in path.parents:
            return False
        top_name, *_ = path.relative_to(self._system_folder).parts
        return _is_named_by_tempfile(top_name) is not None

    def is_temporary_descriptor(self, fd: int) -> bool:
        """Return whether an open file has no name, or a temporary one."""
        for path in self._temporary:
            with contextlib.suppress(OSError):
                if os.path.samestat(os.fstat(fd), path.stat()):
                    return True
        try:
            return os.fstat(fd).st_nlink == 0 or self.is_temporary(os.readlink(f"/proc/self/fd/{fd}"))
        except OSError:
            return False

    def is_in_system_folder(self, name: str) -> bool:
        """Return whether a file is directly in the system's folder for temporary files."""
        return Path(os.path.realpath(name)).parent == self._system_folder


def _current_project_line() -> str:
    """Return the innermost line of the project on the current stack, or ""."""
    for frame in frames_from(sys._getframe(1)):
        if PROJECT.file_of(frame).is_project_code:
            return PROJECT.line_of(frame)
    return ""


def calling_package() -> str:
    """Return the innermost package on the stack, other than Python and the test runner."""
    for frame in frames_from(sys._getframe(1)):
        if PROJECT.role_of(frame) is not Role.MACHINERY:
            return package_of(frame)
    return "the standard library"


def is_called_by_runner(frame: FrameType) -> bool:
    """Return whether pytest or pyredis-cluster called this frame, directly or via the stdlib."""
    for outer in frames_from(frame):
        name = str(outer.f_globals.get("__name__"))
        if outer.f_globals is vars(tracer) or name.startswith(f"{__package__}."):
            continue  # These only wrap or watch the functions of others.
        if package_of(outer) in _RUNNERS:
            return True
        if PROJECT.file_of(outer).role is not Role.MACHINERY:
            return False
    return False


def is_called_by(*modules: str) -> bool:
    """Return whether the current code was called by one of these modules, with no project code in between."""
    prefixes = tuple(f"{name}." for name in modules)
    for frame in frames_from(sys._getframe(1)):
        if f"{frame.f_globals.get('__name__')}.".startswith(prefixes):
            return True
        if PROJECT.file_of(frame).is_project_code:
            break
    return False
