"""cluster.json, which has the format of a `--dir`, and the options for its next start."""

from __future__ import annotations

import contextlib
import glob
import json
import os
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from pyredis_cluster.deployment.configuration.directive_paths import paths_in, replace_paths
from pyredis_cluster.deployment.directory.layout import DEFAULT_NAMES, RECORD, DirectoryError, FileNames
from pyredis_cluster.deployment.directory.old_formats import FORMAT, is_current, upgrade_record
from pyredis_cluster.deployment.directory.writing import write_json
from pyredis_cluster.deployment.options.shape import Monitoring, Shape

_ENCODING: Final = "latin-1"
"""The encoding of directives in JSON: they are bytes, and latin-1 has a character for every byte."""


class DamagedRecordError(DirectoryError):
    """The cluster.json is damaged, or belongs to another program."""


@dataclass(frozen=True, slots=True)
class LastStart:
    """The options of the last successful start. `host`, `data_files` and `version` are empty if unknown."""

    shape: Shape
    host: str = ""
    """The address that the nodes use for each other."""
    bind: tuple[str, ...] = ()
    announce: str = ""
    announce_port: int = 0
    config_file: str | None = None
    directives: bytes = b""
    data_files: FileNames = field(default_factory=dict)
    tls: bool = False
    monitoring: Monitoring = field(default_factory=Monitoring)
    version: str = ""
    """A title such as `Redis 7.2`."""
    from_project: Collection[str] = ()
    """The options and directives that the project file has set."""
    changed_versions: Mapping[str, str] = field(default_factory=dict)
    """The version of each node that has been restarted with another one since, by its port."""

    @property
    def versions(self) -> list[str]:
        """The versions that the nodes last ran with, as far as they are known."""
        versions = {self.changed_versions.get(str(port), self.version) for port in self.shape.ports}
        return sorted(filter(None, versions))

    @property
    def file_names(self) -> FileNames:
        """The names of the nodes' files, unless a node's own redis.conf has others."""
        return {**DEFAULT_NAMES, **self.data_files}


def read_last_start(directory: Path) -> LastStart | None:
    """Return the record of a directory, or None if no start has succeeded in it yet. Raises OSError."""
    path = directory / RECORD
    try:
        stored = json.loads(path.read_bytes())
        return _parse(stored if is_current(path, stored) else upgrade_record(stored), directory)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (ValueError, KeyError, TypeError, AttributeError):
        raise DamagedRecordError(
            f"{path} is damaged or was not written by `up`. Restore it, or use another --dir."
        ) from None


def find_last_start(directory: Path) -> LastStart | None:
    """Like `read_last_start`, but return None for a damaged or foreign file."""
    with contextlib.suppress(DamagedRecordError, IsADirectoryError):
        return read_last_start(directory)
    return None


def _parse(stored: dict[str, Any], directory: Path) -> LastStart:
    stored.pop("format", None)
    relative_paths = stored.pop("relative_paths", {})
    stored["shape"] = Shape(**stored["shape"])
    stored["monitoring"] = Monitoring(**stored.get("monitoring", {}))
    stored["directives"] = stored.get("directives", "").encode(_ENCODING)
    for name in ("bind", "from_project"):
        stored[name] = tuple(stored.get(name, ()))
    if not stored["shape"].ports:
        raise ValueError("no nodes")
    return _follow_project(LastStart(**stored), relative_paths, directory)


def _follow_project(start: LastStart, relative_paths: Mapping[str, str], directory: Path) -> LastStart:
    """Return `start` with the project's own files, in case it was moved or copied with `directory`."""

    def locate(old_path: str) -> str:
        if old_path not in relative_paths:
            return old_path
        path = os.path.abspath(directory / relative_paths[old_path])
        return path if os.path.exists(path) or glob.glob(path) else old_path

    if not relative_paths:
        return start
    config_file = start.config_file and locate(start.config_file)
    return replace(start, config_file=config_file, directives=replace_paths(start.directives, locate))


def save_last_start(directory: Path, start: LastStart) -> None:
    """Write the record, which only its owner can read, as it may have passwords. Raises OSError."""
    relative_paths = {}
    for path in filter(os.path.isabs, [start.config_file or "", *paths_in(start.directives)]):
        with contextlib.suppress(ValueError):  # On Windows, the file may be on another drive.
            relative_paths[path] = os.path.relpath(path, directory)
    stored = {"format": FORMAT, **asdict(start), "relative_paths": relative_paths}
    stored["directives"] = start.directives.decode(_ENCODING)
    write_json(directory / RECORD, stored, mode=0o600)
