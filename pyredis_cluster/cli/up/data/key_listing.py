"""Lists the keys of all primaries. It reads their tables, so no access time or statistic changes."""

from __future__ import annotations

import asyncio
from typing import Any, Final

from pyredis_cluster.cli.up.data.primaries import find_primaries
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.nodes.fleet import Fleet
from pyredis_cluster.deployment.node import LocalNode
from pyredis_cluster.protocol.glob import compile_glob
from pyredis_cluster.server.errors import StateError

_BATCH_KEYS: Final = 5000
"""The node serves its clients between two batches."""
_UNITS: Final = {
    b"string": "byte",
    b"list": "item",
    b"set": "member",
    b"zset": "member",
    b"hash": "field",
    b"stream": "entry",
}
"""What the length of a value counts. The size of any other type is its memory in bytes."""

Row = tuple[int, str, str, int | None, int, str, str]
"""The database, name, type, TTL in milliseconds, size, unit and node of a key. The name is in Latin-1."""


async def list_keys(fleet: Fleet, pattern: bytes) -> dict[str, Any]:
    """Return the `rows` of the matching keys, and the `problem` if some may be missing. Raises UpError."""
    primaries = await find_primaries(fleet)
    rows: list[Row] = []
    for node in primaries.slots:
        try:
            for database, keys in (await node.call(_find_keys, pattern)).items():
                for start in range(0, len(keys), _BATCH_KEYS):
                    rows += await node.call(_describe_keys, database, keys[start : start + _BATCH_KEYS])
                    await asyncio.sleep(0)
        except StateError as error:
            raise UpError(f"Cannot list the keys of {node.host}:{node.port}: {error}") from None
    return {"rows": rows, "problem": primaries.problem}


def _find_keys(node: LocalNode, pattern: bytes) -> dict[int, list[bytes]]:
    """Return the matching keys of each database. O(keys)."""
    if node.server.loading.is_active:
        raise StateError("it is still loading its data.")
    matches = compile_glob(pattern) if pattern != b"*" else lambda key: True  # Even the empty one.
    return {db.index: list(filter(matches, db.values)) for db in node.server.state.keyspace.databases}


def _describe_keys(node: LocalNode, database: int, keys: list[bytes]) -> list[Row]:
    """Return the rows of those keys that a client would still find."""
    state, address = node.server.state, node.address
    db, hidden = state.keyspace.databases[database], state.keyspace.hidden
    now_ms = state.unix_ns() // 1_000_000  # `update_time` would change the time of a running script.
    rows: list[Row] = []
    for key in keys:
        value = db.values.get(key)
        ttl_ms = db.expires[key] - now_ms if key in db.expires else None
        if value is None or (ttl_ms is not None and ttl_ms < 0) or (hidden is not None and hidden.hides(key)):
            continue
        unit = _UNITS.get(value.type_name)
        size = len(value) if unit else value.memory_bytes()
        name, type_name = key.decode("latin-1"), value.type_name.decode()
        rows.append((database, name, type_name, ttl_ms, size, unit or "byte", address))
    return rows
