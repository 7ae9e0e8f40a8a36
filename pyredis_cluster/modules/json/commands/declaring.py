"""Declares the commands as the real module does: without arity, and with keys that are read and written."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Final

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    READONLY,
    CommandFlag,
    Handler,
)
from pyredis_cluster.execution.declarations.keyspec import KeyRange
from pyredis_cluster.execution.modules import BareCommands, declare_uncached
from pyredis_cluster.modules.json import Json
from pyredis_cluster.modules.json.commands.access import touch
from pyredis_cluster.protocol.errors import wrong_arity
from pyredis_cluster.protocol.reply import Reply

commands = BareCommands(Json, categories={})
declare_uncached(commands, "JSON.DEBUG")

_FIRST_KEY: Final = KeyRange(1)


def command(
    name: str, flags: CommandFlag, *, least: int, most: float = inf, keys: KeyRange = _FIRST_KEY
) -> Callable[[Handler], Handler]:
    """Declare a command whose requests have from `least` to `most` words. Redis 8 adds ACL categories."""
    is_read = READONLY in flags

    def declare(handler: Handler) -> Handler:
        def checked(call: Call, argv: list[bytes]) -> Reply:
            if not least <= len(argv) <= most:
                raise wrong_arity(name.lower())
            if is_read:
                return handler(call, argv)
            dirty = call.db.keyspace.dirty
            try:
                return handler(call, argv)
            finally:
                if call.db.keyspace.dirty == dirty:
                    touch(call, argv[1])

        commands.add(name, checked, flags, keys, b"json")
        return handler

    return declare
