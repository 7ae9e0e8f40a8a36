"""The fields that versions after 7.2 add to MEMORY STATS."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions, around
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler, Wrap
from pyredis_cluster.execution.interfaces.scripting import ScriptingFigures
from pyredis_cluster.protocol.reply import Reply

memory = Additions("server")


def with_zeros(after: str, *names: str) -> Wrap:
    """Make a MEMORY STATS wrapper that inserts the fields `names`, always 0, after the field `after`."""
    return around(lambda older, call, argv: _inserted(older(call, argv), after, dict.fromkeys(names, 0)))


def _inserted(stats: dict[str, Reply], after: str, added: dict[str, Reply]) -> dict[str, Reply]:
    """A copy of `stats` with the fields `added` inserted after the field `after`."""
    shown = {}
    for name, value in stats.items():
        shown[name] = value
        if name == after:
            shown |= added
    return shown


def _with_hash_tables(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """MEMORY STATS with the fields of Redis 7.4 about the hash tables of databases."""
    shown: dict[str, Reply] = {}
    for name, value in older(call, argv).items():
        if name == "overhead.total":
            shown["overhead.db.hashtable.lut"] = shown["overhead.db.hashtable.rehashing"] = 0
        if name == "keys.count":
            shown["db.dict.rehashing.count"] = 0
        if name.startswith("db."):
            value = {part: size for part, size in value.items() if not part.endswith("slot-to-keys")}
        shown[name] = value
    return shown


def _with_lua(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """MEMORY STATS with the memory of the Lua interpreters."""
    scripting = call.server.scripting
    figures = scripting.figures() if scripting is not None else ScriptingFigures()
    lua_bytes = figures.eval_vm_bytes + figures.function_vm_bytes
    return _inserted(older(call, argv), "functions.caches", {"script.VMs": lua_bytes})


memory.since("7.4.0,valkey-8.0.0", "MEMORY STATS", wrap=around(_with_hash_tables))
memory.since("7.4.0,valkey-8.0.0", "MEMORY STATS", wrap=with_zeros("allocator.resident", "allocator.muzzy"))
memory.since("8.0.0", "MEMORY STATS", wrap=with_zeros("replication.backlog", "replica.fullsync.buffer"))
memory.since("8.0.0", "MEMORY STATS", wrap=around(_with_lua))
