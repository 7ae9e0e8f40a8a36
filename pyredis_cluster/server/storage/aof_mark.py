"""The file by which a node of `up` notes when its AOF was turned off."""

from __future__ import annotations

import os
from typing import Final

AOF_MARK: Final = "appendonly-is-off"


def is_newer_than_aof(dump: str | os.PathLike[str], mark: str | os.PathLike[str]) -> bool:
    """Whether a dump was saved after the AOF was turned off. False if a file is missing. Raises OSError."""
    try:
        return os.stat(mark).st_mtime_ns <= os.stat(dump).st_mtime_ns
    except FileNotFoundError:
        return False
