"""A temporary file that holds rarely read copies of values, so that they take no memory."""

from __future__ import annotations

import hashlib
import os
import tempfile
from typing import NamedTuple


class Extent(NamedTuple):
    """The place of a value in the file, in bytes."""

    offset: int
    size: int


class SpillFile:
    """A temporary file that stores each distinct value once. Not thread-safe. All methods raise OSError."""

    def __init__(self) -> None:
        self._file = tempfile.TemporaryFile(prefix="pyredis-cluster-", buffering=0)  # noqa: SIM115
        self._extents: dict[bytes, Extent] = {}

    def put(self, content: bytes) -> Extent:
        """Write a value to the file, and return its position. An equal value is stored only once. O(size)."""
        digest = hashlib.sha256(content).digest()
        if digest not in self._extents:
            offset = self._file.seek(0, os.SEEK_END)
            if self._file.write(content) != len(content):
                raise OSError("the disk is full")
            self._extents[digest] = Extent(offset, len(content))
        return self._extents[digest]

    def get(self, extent: Extent) -> bytes:
        """Read a value. O(size)."""
        self._file.seek(extent.offset)
        return self._file.read(extent.size)

    def close(self) -> None:
        """Delete the file."""
        self._file.close()
