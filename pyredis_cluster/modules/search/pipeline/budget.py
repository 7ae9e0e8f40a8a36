"""The limit on what the steps of one request may calculate, over all its rows."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.modules.search.pipeline.values import Value, plain
from pyredis_cluster.protocol.errors import CommandError

MAX_BYTES: Final = 256 << 20
ELEMENT_BYTES: Final = 64
MAX_DEPTH: Final = 220
"""Keeps the nesting of lists and maps below Python's limit for recursion."""


class Budget:
    """Counts the texts and lists that functions read and that steps make: each step can double them."""

    def __init__(self) -> None:
        self._left = MAX_BYTES

    def spend(self, size: int) -> None:
        """Count so many bytes. Raises CommandError."""
        self._left -= size
        if self._left < 0:
            raise CommandError(f"The steps of a request are limited to {MAX_BYTES} bytes of texts and lists")

    def counted(self, value: Value, depth: int = 0) -> Value:
        """Count a value and return it. Raises CommandError."""
        if depth > MAX_DEPTH:
            raise CommandError("The lists and maps of a row are nested too deeply")
        content = plain(value)
        if isinstance(content, bytes):
            self.spend(len(content))
        elif isinstance(content, list):
            self.spend(ELEMENT_BYTES * len(content))
            for element in content:
                self.counted(element, depth + 1)
        elif isinstance(content, dict):
            self.spend(sum(map(len, content)))
            self.counted(list(content.values()), depth)
        return value
