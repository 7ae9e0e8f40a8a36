"""The mark of a change that takes several steps. While it exists, nobody else may use the files."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from pyredis_cluster.deployment.directory.layout import MARK
from pyredis_cluster.deployment.directory.old_formats import read_old_restore_target
from pyredis_cluster.server.shell_words import join_for_shell


class Mark(NamedTuple):
    """Says how to undo a change: replace the files of `patterns` by those in the folder `backup`."""

    target: str
    """The name of the copy that a restore goes back to. Empty for a start."""
    patterns: Sequence[str] = ()
    backup: str = ""
    """A relative path. Empty if the change cannot be undone, and only a restore helps."""

    @property
    def kind(self) -> str:
        """The change in a word."""
        return "restore" if self.target else "start"

    def describe(self, directory: Path) -> str:
        """Return the message for anyone who meets the mark."""
        if self.target:
            advice = f"run `{format_restore_command(directory, self.target)}`"
        elif os.path.exists(directory / self.backup):
            advice = f"run `{join_for_shell(['pyredis-cluster', 'up', '--dir', str(directory)])}`"
        else:
            advice = f"check the files and delete {directory / MARK}, as the backup to undo it is gone"
        return (
            f"A {self.kind} of {directory} has not finished, so it may have both old and new files."
            f" Wait for it, or if it was interrupted, {advice}."
        )


def read_mark(directory: Path) -> Mark | None:
    """Return the mark of a directory, or None. Raises OSError."""
    try:
        return Mark(**json.loads((directory / MARK).read_bytes()))
    except (FileNotFoundError, NotADirectoryError):
        target = read_old_restore_target(directory)
        return Mark(target) if target else None
    except (ValueError, TypeError):
        return Mark("COPY")


def list_owners(folder: Path) -> list[Path]:
    """Return `folder`, and also its parent if it is named after a port, like a node's folder in a --dir."""
    absolute = Path(os.path.abspath(folder))
    return [folder, absolute.parent] if absolute.name.isdecimal() else [folder]


def describe_unfinished_change(folder: Path) -> str:
    """Return the message if a change has not finished with the files in `folder`, or else an empty string."""
    for directory in list_owners(folder):
        if (mark := read_mark(directory)) is not None:
            return mark.describe(directory)
    return ""


def format_restore_command(directory: Path, *copy_name: str) -> str:
    """Return the command line that goes back to a copy, or else lists them, quoted for the system's shell."""
    return join_for_shell(["pyredis-cluster", "restore", "--dir", str(directory), *copy_name])
