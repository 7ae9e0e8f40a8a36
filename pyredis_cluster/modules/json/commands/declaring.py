"""Declares the commands as the real module does: without arity, and with keys that are read and written."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from math import inf
from typing import Final

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    READONLY,
    Category,
    Command,
    CommandFlag,
    Docs,
    Handler,
)
from pyredis_cluster.execution.declarations.group import Additions
from pyredis_cluster.execution.declarations.keyspec import ACCESS, RW, UPDATE, KeyRange
from pyredis_cluster.modules.json import Json
from pyredis_cluster.modules.json.commands.access import touch
from pyredis_cluster.protocol.errors import wrong_arity
from pyredis_cluster.protocol.reply import Reply

commands = Additions("module")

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

        commands.added.append(
            Command(
                name=name.lower(),
                handler=checked,
                arity=-1,
                flags=flags | CommandFlag.MODULE,
                categories=Category(0),
                keys=(replace(keys, flags=RW | ACCESS | UPDATE),),
                since="1.0.0",
                group=commands.name,
                tips=(),
                docs=Docs(module=Json.name),
            )
        )
        category = Category.READ if is_read else Category.WRITE
        commands.since(Json.since, name, categories=category, module_categories=(b"json",))
        return handler

    return declare
