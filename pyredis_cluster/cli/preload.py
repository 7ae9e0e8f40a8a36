"""Imports the modules that a running server may still need, in short steps between client requests.

A server starts without the command handlers and the RDB code, and imports each module at its first use. Such
an import delays a request, and fails if the process has run out of file descriptors by then. So the server
programs import these modules soon after they start.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from itertools import count
from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.index import MODULES

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_OWN_MODULES: Final = (
    # Modules that others import come first, so that each step is short.
    "keyspace.types.stream",
    "keyspace.types.sorted_set",
    "persistence.rdb.encode_strings",
    "persistence.rdb.values",
    "persistence.rdb.encode",
    "persistence.rdb.form",
    "persistence.rdb.reader",
    "persistence.loading",
    "server.storage.version_check",
    "persistence.aof.commands_format",
    "commands.keys.generic",
    "commands.scripting.scripts",
    *(f"commands.{name}" for name, commands in MODULES.items() if commands),
)
_MODULES_FOR_INFO: Final = ("platform", "hashlib")


def preload_soon(server: Server) -> None:
    """Import the modules shortly after `server` has started, one at a time between client requests.

    The imports run as a task of `Keyspace.chores`. Nothing is imported if that attribute is None.
    """
    ticks = count(1)

    def on_cron_tick(now_ms: int) -> None:
        # The first tick comes as soon as the server is ready. Leave the time until the next one to clients.
        if next(ticks) == 2 and (chores := server.state.keyspace.chores) is not None:
            chores.add(_import_in_steps())

    server.cron.every(0, on_cron_tick)


def _import_in_steps() -> Iterator[None]:
    for module in (*(f"pyredis_cluster.{name}" for name in _OWN_MODULES), *_MODULES_FOR_INFO):
        import_module(module)
        yield
