"""Decides what happens when code is about to have an effect outside the test's process."""

from __future__ import annotations

import os
import re
import sys
import tempfile
from collections.abc import Callable
from enum import Enum, auto
from pathlib import Path
from typing import Final

from pyredis_cluster.finders.inject.schedule import Abandoned
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.finders.senders import frames_from

MOCK_IT: Final = "Replace that with a mock in the test, or check them with try_interleavings."
_is_named_by_tempfile = re.compile(r"tmp[a-z0-9_]{8}").match


class Phase(Enum):
    """What is running."""

    UNWATCHED = auto()
    TEST = auto()
    """The test's own code, whose effects are only noted."""
    TEARDOWN = auto()
    """The end of its fixtures, where only the fate of its SQL transactions matters."""
    EXTRA_CALLS = auto()
    """Calls that the test has not made, whose effects are refused."""


class Refused(Abandoned):
    """Ends an extra call before it has an effect outside the process."""


class Boundary:
    """The limits of one test. `on_effect` gets each effect beyond them. `scratch` holds `tmp_path`."""

    def __init__(self, on_effect: Callable[[Obstacle], None], scratch: Path | None) -> None:
        self.phase = Phase.UNWATCHED
        self._on_effect = on_effect
        self._project = Path(os.path.realpath(PROJECT.root))
        self._system_folder = Path(os.path.realpath(tempfile.gettempdir()))
        self._temporary: list[Path] = []
        for path in (scratch, sys.pycache_prefix, os.devnull):
            if path is not None:
                self.add_temporary(path)

    @property
    def is_watched(self) -> bool:
        """Whether all kinds of effects matter now."""
        return self.phase in (Phase.TEST, Phase.EXTRA_CALLS)

    def cross(self, effect: Obstacle) -> None:
        """Report an effect before it happens. Raises Refused if it must not happen."""
        self._on_effect(effect)
        if self.phase is Phase.EXTRA_CALLS:
            raise Refused(effect.reason)

    def add_temporary(self, path: str | Path) -> None:
        """Let a file or folder count as temporary."""
        self._temporary.append(Path(os.path.realpath(path)))

    def is_temporary(self, name: str) -> bool:
        """Whether a file is only for this run of the tests, so that extra calls may change it."""
        path = Path(os.path.realpath(name))
        if "__pycache__" in path.parts or any(map(path.is_relative_to, self._temporary)):
            return True
        if path.is_relative_to(self._project) or self._system_folder not in path.parents:
            return False
        top_name, *_ = path.relative_to(self._system_folder).parts
        return _is_named_by_tempfile(top_name) is not None

    def is_in_system_folder(self, name: str) -> bool:
        """Whether a file is directly in the system's folder for temporary files."""
        return Path(os.path.realpath(name)).parent == self._system_folder


def is_called_by(*modules: str) -> bool:
    """Whether one of these modules or packages runs between the user's code and this point."""
    prefixes = tuple(f"{name}." for name in modules)
    for frame in frames_from(sys._getframe(1)):
        if f"{frame.f_globals.get('__name__')}.".startswith(prefixes):
            return True
        if PROJECT.file_of(frame).is_users:
            break
    return False
