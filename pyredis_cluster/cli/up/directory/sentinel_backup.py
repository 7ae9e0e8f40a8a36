"""Undoes the changes to the sentinels' files if a start with other options does not finish.

The files get the new options before the start, but `up` remembers these only after it.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.up.directory.last_start import LAST_START_FILE
from pyredis_cluster.cli.up.options import NodePlan
from pyredis_cluster.cli.up.private_file import write_privately
from pyredis_cluster.server.storage.files import exists

_BACKUP: Final = "sentinels-before-start.json"
"""Has the text of the file with the remembered options, and of each sentinel's file, by relative path."""


@contextlib.contextmanager
def back_up_sentinels(directory: str, plans: Sequence[NodePlan]) -> Iterator[None]:
    """Back up the sentinels' files, and restore them after the block unless the start succeeded."""
    root = Path(directory)
    paths = [Path(node.conf_file) for node in plans if node.is_sentinel and exists(node.conf_file)]
    if paths:
        texts = {str(path.relative_to(root)): _read(path) for path in [root / LAST_START_FILE, *paths]}
        write_privately(str(root / _BACKUP), json.dumps(texts))
    try:
        yield
    finally:
        restore_sentinels(directory)


def restore_sentinels(directory: str) -> None:
    """Restore the files from before an unfinished start, if there was one. Raises OSError."""
    root = Path(directory)
    if not exists(str(root / _BACKUP)):
        return
    texts = json.loads(_read(root / _BACKUP))
    if texts.pop(LAST_START_FILE) == _read(root / LAST_START_FILE):
        for name, text in texts.items():
            if exists(str(root / name)):
                write_privately(str(root / name), text)
    discard_sentinel_backup(directory)


def discard_sentinel_backup(directory: str) -> None:
    """Delete the backup, so that the sentinels' present files are kept. Raises OSError."""
    Path(directory, _BACKUP).unlink(missing_ok=True)


def _read(path: Path) -> str:
    return path.read_bytes().decode("utf-8", "surrogateescape")
