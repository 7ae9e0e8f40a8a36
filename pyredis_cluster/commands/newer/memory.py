"""Changes to MEMORY."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.execution.interfaces.scripting import ScriptingFigures
from pyredis_cluster.protocol.reply import Reply

memory = Additions("server")


def _of_7_4(handler: Handler) -> Handler:
    """Wrap MEMORY STATS: return the fields of Redis 7.4 about hash tables and the allocator."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        shown: dict[str, Reply] = {}
        for name, value in handler(call, argv).items():
            if name == "overhead.total":
                shown["overhead.db.hashtable.lut"] = shown["overhead.db.hashtable.rehashing"] = 0
            if name == "keys.count":
                shown["db.dict.rehashing.count"] = 0
            if name.startswith("db."):
                value = {part: size for part, size in value.items() if not part.endswith("slot-to-keys")}
            shown[name] = value
            if name == "allocator.resident":
                shown["allocator.muzzy"] = 0
        return shown

    return run


memory.since("7.4.0,valkey-8.0.0", "MEMORY STATS", wrap=_of_7_4)


def _of_8_0(handler: Handler) -> Handler:
    """Wrap MEMORY STATS: add the memory of Lua, and of a second link to the primary, which is never used."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        scripting = call.server.scripting
        figures = scripting.figures() if scripting is not None else ScriptingFigures()
        shown: dict[str, Reply] = {}
        for name, value in handler(call, argv).items():
            shown[name] = value
            if name == "replication.backlog":
                shown["replica.fullsync.buffer"] = 0
            if name == "functions.caches":
                shown["script.VMs"] = figures.eval_vm_bytes + figures.function_vm_bytes
        return shown

    return run


memory.since("8.0.0", "MEMORY STATS", wrap=_of_8_0)
