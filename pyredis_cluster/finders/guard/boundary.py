"""Decides what happens when code is about to have an effect outside the test's process."""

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

from pyredis_cluster.finders.inject.schedule import Abandoned
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record import tracer
from pyredis_cluster.finders.senders import frames_from

MOCK_IT: Final = "Replace that with a mock in the test, or check them with try_interleavings."
_RUNNERS: Final = frozenset({"pyredis_cluster", "_pytest", "pluggy", "xdist", "execnet", "pytest_timeout"})
_is_named_by_tempfile = re.compile(r"tmp[a-z0-9_]{8}").match


class Phase(Enum):
    """The part of a test run that is executing."""

    UNWATCHED = auto()
    TEST = auto()
    """The test's own code, whose effects are only noted."""
    TEARDOWN = auto()
    """The end of its fixtures, which may also clean up."""
    EXTRA_CALLS = auto()
    """Calls that the test has not made, whose effects are refused."""
    REST = auto()
    """The test's own code after extra calls. It may only have the effects that it had in the rehearsal."""
    LAST_TEARDOWN = auto()
    """The end of its fixtures after extra calls, with the same limit."""


class Refused(Abandoned):
    """Aborts an extra call, or the rest of its test, before it has an effect outside the process."""


@dataclass
class Rehearsed:
    """The effects that a test had in its rehearsal, which it may therefore have again."""

    handover_lines: set[str] = field(default_factory=set)
    libraries: set[str] = field(default_factory=set)
    effects: set[tuple[str, str]] = field(default_factory=set)
    """The project's line and the advice of each effect. The reason may have a name or port that varies."""


class Boundary:
    """Tracks what a test may touch, and passes any other effect to `on_effect`.

    `scratch` holds `tmp_path`.
    """

    def __init__(
        self, on_effect: Callable[[Obstacle], None], scratch: Path | None, rehearsed: Rehearsed | None = None
    ) -> None:
        self.phase = Phase.UNWATCHED
        self.is_tearing_down = False
        self.rehearsed = rehearsed or Rehearsed()
        self._on_effect = on_effect
        self._project = Path(os.path.realpath(PROJECT.root))
        self._system_folder = Path(os.path.realpath(tempfile.gettempdir()))
        self._temporary: list[Path] = []
        for path in (scratch, sys.pycache_prefix, os.devnull):
            if path is not None:
                self.add_temporary(path)

    @property
    def is_watched(self) -> bool:
        """Whether the test or an extra call is running."""
        return self.phase in (Phase.TEST, Phase.EXTRA_CALLS, Phase.REST)

    @property
    def sees_effects(self) -> bool:
        """Whether the test, an extra call or a watched teardown is running."""
        return self.is_watched or self.is_tearing_down

    @property
    def is_rehearsal(self) -> bool:
        """Whether effects are only noted."""
        return self.phase in (Phase.TEST, Phase.TEARDOWN)

    def report_effect(self, effect: Obstacle) -> None:
        """Report an effect before it happens. Raises Refused, or PermissionError in a teardown."""
        if self.phase in (Phase.REST, Phase.LAST_TEARDOWN):
            self._refuse_if_new(effect)
            return
        self._on_effect(effect)
        if self.phase is Phase.EXTRA_CALLS:
            raise Refused(effect.reason)
        if self.is_rehearsal:
            self.rehearsed.effects.add((_current_project_line(), effect.advice))

    def _refuse_if_new(self, effect: Obstacle) -> None:
        """Refuse an effect that the rehearsal did not have. The results of the extra calls stay valid."""
        if (_current_project_line(), effect.advice) in self.rehearsed.effects:
            return
        if self.phase is Phase.LAST_TEARDOWN:  # After a BaseException, pytest would skip the other fixtures.
            raise PermissionError(effect.reason)
        raise Refused(effect.reason)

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
    """Return whether one of these modules is on the stack below the project's innermost frame."""
    prefixes = tuple(f"{name}." for name in modules)
    for frame in frames_from(sys._getframe(1)):
        if f"{frame.f_globals.get('__name__')}.".startswith(prefixes):
            return True
        if PROJECT.file_of(frame).is_project_code:
            break
    return False
