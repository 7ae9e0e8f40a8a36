"""Imports the modules that a running server may still need, in short steps between client requests.

A server starts without the handlers of commands and the code for RDB data, and imports each at its first use.
That delays the request, and fails if the process has run out of file descriptors by then. So a program
imports them soon after its start.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from itertools import count
from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.index import MODULES

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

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
    "commands.keys.generic",
    "commands.scripting.scripts",
    *(f"commands.{name}" for name, commands in MODULES.items() if commands),
)
_FOR_INFO: Final = ("platform", "hashlib")


def preload_soon(server: Server) -> None:
    """Import the modules in the background of `server`, one in each step. Needs `Keyspace.chores`."""
    ticks = count(1)

    def tick(now_ms: int) -> None:
        # The first tick comes as soon as the server is ready. Leave the time until the next one to clients.
        if next(ticks) == 2 and (chores := server.state.keyspace.chores) is not None:
            chores.add(_import_in_steps())

    server.cron.every(0, tick)


def _import_in_steps() -> Iterator[None]:
    for module in (*(f"pyredis_cluster.{name}" for name in _OURS), *_FOR_INFO):
        import_module(module)
        yield
