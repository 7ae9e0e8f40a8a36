"""Recovers migrated keys when a cluster restarts after a reshard followed by `kill -9`.

A node saves the owners of the slots immediately, but its keys only at the next save point. After a kill, the
new owner of a slot may therefore lack the migrated keys, while the old owner still has them.

So both nodes replay their `ImportLog`, and "set aside" outdated copies: they move them to a file. These are
the keys that have left the node, and those of a log that is older than the node's data. Once all nodes run, a
copy is kept only if no primary has that key, and the user is told about it.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.data.snapshot import apply_unchecked
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.persistence.aof.stream import AofFormatError
from pyredis_cluster.server.cluster.effects import delete_keys
from pyredis_cluster.server.errors import StartError, StateError
from pyredis_cluster.server.storage.import_log import ImportLog, get_log_time_ns
from pyredis_cluster.server.storage.key_files import DumpedKey, decode_keys, dump_slots, encode_keys

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data.undo_log import Location
    from pyredis_cluster.deployment.node import LocalNode, Member
    from pyredis_cluster.server.server import Server

SET_ASIDE_FILE: Final = "moved-keys.aof"


def protect_moved_keys(server: Server) -> None:
    """Make a cluster node log the keys that migrate to or from it, and replay that log at its start.

    The start also sets aside the keys in slots that the node no longer owns. Call this before the start.
    """
    import_log = server.import_log = ImportLog(server)
    server.state.log_moved_key = import_log.add

    def recover() -> None:
        try:
            _replay(server, import_log)
            if not server.starts_as_replica:
                _set_foreign_keys_aside(server)
        except (OSError, StateError) as error:
            server.log.warning(f"Cannot recover the keys of moved slots: {error}")
            raise StartError from None

    server.on_loaded.append(recover)


def _replay(server: Server, import_log: ImportLog) -> None:
    """Apply the files of the log that are newer than the loaded data, and set the other files' keys aside."""
    loaded_ns = import_log.find_files()
    outdated: list[DumpedKey] = []
    newer: list[DumpedKey] = []
    for name in import_log.names:
        if get_log_time_ns(name) <= loaded_ns:
            outdated += _read_keys(server, name)
        elif not server.starts_as_replica:
            newer += _read_keys(server, name)
    # The target of a key that has left may be a server without a log.
    departed = {(each.database, each.key) for each in newer if not each.payload}
    outdated += [each for each in newer if (each.database, each.key) in departed]
    _set_aside(server, [each for each in outdated if each.payload])
    import_log.remove_until(loaded_ns)
    apply_unchecked(server, [request for each in newer for request in each.requests()])


def _set_foreign_keys_aside(server: Server) -> None:
    """Move the keys whose slots now belong to other nodes out of the keyspace, into moved-keys.aof."""
    assert server.cluster is not None
    cluster, keyspace = server.cluster.core.state, server.state.keyspace
    foreign_slots = tuple(
        slot
        for slot in keyspace.occupied_slots()
        if cluster.slots[slot] not in (None, cluster.myself) and slot not in cluster.importing_from
    )
    if foreign_slots:
        _set_aside(server, list(dump_slots(keyspace, foreign_slots)))
        delete_keys(server.state, foreign_slots)


def _set_aside(server: Server, keys: Sequence[DumpedKey]) -> None:
    """Add keys to the server's moved-keys.aof."""
    if keys:
        content = encode_keys([*_read_keys(server, SET_ASIDE_FILE), *keys])
        server.disk.replace_content(server.config.in_directory(SET_ASIDE_FILE), content)


def _read_keys(server: Server, name: str) -> list[DumpedKey]:
    """Return the keys in a file of the server, or none if it is missing. Raises OSError and StateError."""
    path = server.config.in_directory(name)
    try:
        return decode_keys(server.disk.read(path))
    except FileNotFoundError:
        return []
    except AofFormatError as error:
        raise StateError(f"{path}: {error}") from None


async def review_moved_keys(nodes: Sequence[Member]) -> list[str]:
    """Check the keys that nodes set aside at startup because their slots had moved to another node.

    Keys that some primary has are discarded. The others are saved in a file, and a note for the user is
    returned for each such file. Raises OSError.
    """
    notes = []
    for node in nodes:
        missing = await node.call(_list_set_aside)
        if not missing:
            continue
        for other in nodes:
            missing = await other.call(_find_missing, missing)
        if path := await node.call(_archive_missing_keys, missing):
            notes.append(
                f"Node {node.host}:{node.port} has dropped {counted(len(missing), 'key')} from"
                " slots that now belong to another node. The new owner does not have this data. To"
                f" recover the data, use `up --load` with the copy in {path}."
            )
    return notes


def _list_set_aside(node: LocalNode) -> set[Location]:
    """Return (database, key) for each key in the node's moved-keys.aof."""
    return {(dumped.database, dumped.key) for dumped in _read_keys(node.server, SET_ASIDE_FILE)}


def _find_missing(node: LocalNode, locations: set[Location]) -> set[Location]:
    """Return the (database, key) pairs in `locations` that this node does not have.

    For a replica, return all pairs, because its keys may be outdated.
    """
    if node.is_replica:
        return locations
    databases = node.server.state.keyspace.databases
    return {(number, key) for number, key in locations if key not in databases[number].values}


def _archive_missing_keys(node: LocalNode, missing: set[Location]) -> str:
    """Save the `missing` keys in a `dropped-keys-*.aof` file, and delete the node's file of set-aside keys.

    Returns the path of the new file, or an empty string if no key is missing.
    """
    server = node.server
    path = ""
    if missing:
        path = server.config.in_directory(f"dropped-keys-{time.time_ns() // 1_000_000}.aof")
        keys = [
            dumped
            for dumped in _read_keys(server, SET_ASIDE_FILE)
            if (dumped.database, dumped.key) in missing
        ]
        server.disk.replace_content(path, encode_keys(keys))
    server.disk.remove(server.config.in_directory(SET_ASIDE_FILE))
    return path
