"""Writes files that may contain passwords."""

from __future__ import annotations

from pyredis_cluster.files import replace_file


def write_privately(path: str, text: str) -> None:
    """Replace a file with one that only its owner can read, without a sync. Raises OSError."""
    replace_file(path, text.encode("utf-8", "surrogateescape"), mode=0o600, sync=False)
