"""Keeps the program working after its folder, such as a project with its `.venv`, was renamed or moved.

Scripting and other features load their Python modules and Lua files on first use, long after the start.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from types import ModuleType

from pyredis_cluster.server.storage.moving_directory import MovingDirectory, locate_in


class Installation:
    """Follows the directories that modules come from. It must come first in `sys.meta_path`."""

    def __init__(self) -> None:
        package = os.path.normpath(os.path.join(os.path.dirname(__file__), os.pardir, os.pardir))
        paths = filter(os.path.isabs, {package, *sys.path})
        self._directories = [MovingDirectory(path) for path in paths]

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> None:
        """Update the paths before each import, and leave the search to the other finders."""
        self.update_paths()

    def update_paths(self) -> None:
        """Correct `sys.path` and the paths of imported packages, if a directory has moved."""
        old = self._directories
        if all(directory.present_path() == directory.path for directory in old):
            return
        for directory in old:
            directory.close()
        self._directories = [MovingDirectory(directory.present_path()) for directory in old]
        sys.path[:] = [locate_in(old, place) for place in sys.path]
        sys.path_importer_cache.clear()
        for module in list(sys.modules.values()):
            names = getattr(module, "__dict__", {})
            if isinstance(names.get("__path__"), list) and names.get("__file__"):
                # In place, since an import in progress has this list.
                names["__path__"][:] = [locate_in(old, place) for place in names["__path__"]]
                names["__file__"] = locate_in(old, names["__file__"])


def follow_installation() -> None:
    """Find the program's files even after a move. For processes that run nothing but our servers.

    Call this periodically: each import checks for a move, but reading a Lua file does not.
    """
    for finder in sys.meta_path:
        if isinstance(finder, Installation):
            finder.update_paths()
            return
    sys.meta_path.insert(0, Installation())
