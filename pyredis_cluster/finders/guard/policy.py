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
from types import CodeType
from typing import Final

from pyredis_cluster.finders.guard.call_stack import current_project_line
from pyredis_cluster.finders.inject.schedule import CallAborted
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.server.storage.moving_directory import path_of_descriptor

MOCK_IT: Final = "Replace that with a mock in the test, or use try_interleavings."
"""The usual advice in the report, when a side effect keeps calls from being repeated."""
_is_named_by_tempfile = re.compile(r"tmp[a-z0-9_]{8}").match


class Phase(Enum):
    """The stage of a test run, which decides whether a side effect is recorded or blocked."""

    UNWATCHED = auto()
    TEST = auto()
    """The test's body in the rehearsal, the run without repeated calls. Side effects are only recorded."""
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
    """A record of what a test did in its rehearsal, the run without repeated calls.

    Later runs of the test are allowed to do the same: start background work at `handover_lines`, use the
    `libraries`, and have the side effects in `effects`.
    """

    handover_lines: set[str] = field(default_factory=set)
    libraries: set[str] = field(default_factory=set)
    effects: set[tuple[str, str]] = field(default_factory=set)
    """Each side effect, as its line in the project and its `Obstacle.advice`.

    The advice stands for the kind of side effect. `Obstacle.reason` may contain a name or port that varies.
    """
    harmless_code: dict[int, CodeType] = field(default_factory=dict)
    """The code objects that need no further check in this test, by their ids."""
    needs_queue_scan: bool = True
    """False if the rehearsal has ended without using a queue that the test or its fixtures had created."""


class SideEffectPolicy:
    """Receives the side effects of a test run, and records or blocks them, depending on the `phase`.

    It also knows which files are temporary, and so may be changed freely. `on_effect` is called with each
    reported side effect. `scratch` is the directory that contains pytest's `tmp_path`. `rehearsed` records
    what the test did in its earlier run without repeated calls.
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
        self._project_root = Path(os.path.realpath(PROJECT.root))
        self._system_temp_folder = Path(os.path.realpath(tempfile.gettempdir()))
        self._temporary_paths: list[Path] = []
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
        """Handle a side effect that is about to happen: record it, allow it or block it.

        In the rehearsal (the run without repeated calls), pass it to `on_effect` and remember it. In a call
        that the search repeats, pass it to `on_effect` and raise SideEffectRefused. In the rest of that test,
        allow it only if the rehearsal had it too.
        """
        if self.phase in (Phase.REST, Phase.LAST_TEARDOWN):
            self._refuse_if_new(effect)
            return
        self._on_effect(effect)
        if self.phase is Phase.EXTRA_CALLS:
            raise SideEffectRefused(effect.reason)
        if self.is_rehearsal:
            self.rehearsed.effects.add((current_project_line(), effect.advice))

    def _refuse_if_new(self, effect: Obstacle) -> None:
        """Block a side effect that is new in this run of the test.

        It is not new if the same line had the same kind of side effect in the run without repeated calls.
        Raises SideEffectRefused, or PermissionError during teardown. `on_effect` is not called, so that the
        races found before this point are still reported.
        """
        if (current_project_line(), effect.advice) in self.rehearsed.effects:
            return
        if self.phase is Phase.LAST_TEARDOWN:  # After a BaseException, pytest would skip the other fixtures.
            raise PermissionError(effect.reason)
        raise SideEffectRefused(effect.reason)

    def add_temporary(self, path: str | Path) -> None:
        """Treat a file or folder as temporary, so that changing it does not count as a side effect."""
        self._temporary_paths.append(Path(os.path.realpath(path)))

    def is_temporary(self, name: str) -> bool:
        """Return whether a path is temporary, so that changing it does not count as a side effect.

        Examples are files in `tmp_path` or `__pycache__`, and files that `tempfile` has named.
        """
        path = Path(os.path.realpath(name))
        if "__pycache__" in path.parts or any(map(path.is_relative_to, self._temporary_paths)):
            return True
        if path.is_relative_to(self._project_root) or self._system_temp_folder not in path.parents:
            return False
        top_name, *_ = path.relative_to(self._system_temp_folder).parts
        return _is_named_by_tempfile(top_name) is not None

    def is_temporary_descriptor(self, fd: int) -> bool:
        """Return whether a file descriptor refers to a temporary file, or to one that has been deleted."""
        for path in self._temporary_paths:
            with contextlib.suppress(OSError):
                if os.path.samestat(os.fstat(fd), path.stat()):
                    return True
        name = path_of_descriptor(fd)
        if name and self.is_temporary(name):
            return True
        try:
            return os.fstat(fd).st_nlink == 0
        except OSError:
            return False

    def is_in_system_folder(self, name: str) -> bool:
        """Return whether a file is directly in the system's folder for temporary files."""
        return Path(os.path.realpath(name)).parent == self._system_temp_folder
