"""Imports the modules that a running server may still need, in short steps between client requests.

A server starts without the handlers of commands and the code for RDB data, and imports each at its first use.
That delays the request, and fails if the process has run out of file descriptors by then. So a program
imports them soon after its start.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.registry import MODULES

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.chores import Chores

_OURS: Final = (
    # Modules that others import come first, so that each step is short.
    "keyspace.types.stream",
    "keyspace.types.sorted_set",
    "persistence.rdb.encode_strings",
    "persistence.rdb.values",
    "persistence.rdb.encode",
    "persistence.rdb.form",
    "persistence.rdb.reader",
    "persistence.loading",
    "persistence.aof.commands_format",
    "commands.generic",
    "commands.scripting",
    *(f"commands.{name}" for name in MODULES),
)
_FOR_INFO: Final = ("platform", "hashlib")


class Preload:
    """Gives `chores` the task of importing the modules, one in each step."""

    def __init__(self, chores: Chores) -> None:
        self._chores = chores
        self._ticks = 0

    def tick(self, now_ms: int) -> None:
        """Called `hz` times a second once the server is ready. Until the second call, clients get the CPU."""
        self._ticks += 1
        if self._ticks == 2:
            self._chores.add(_importing())


def _importing() -> Iterator[None]:
    for module in (*(f"pyredis_cluster.{name}" for name in _OURS), *_FOR_INFO):
        import_module(module)
        yield
