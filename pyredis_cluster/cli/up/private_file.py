"""Writes files that may contain passwords."""

from __future__ import annotations

import os

from pyredis_cluster.server.storage.files import WRITE, rename


def write_privately(path: str, text: str) -> None:
    """Write `text` to a file that only its owner can read, replacing it atomically. Raises OSError."""
    with open(os.open(f"{path}.new", WRITE | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(text.encode("utf-8", "surrogateescape"))
    rename(f"{path}.new", path)
