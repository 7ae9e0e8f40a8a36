"""Recovers migrated keys when a cluster restarts after a reshard followed by `kill -9`.

A node saves the owners of the slots immediately, but its keys only at the next save point. After a kill, the
new owner of a slot may therefore lack the migrated keys, while the old owner still has them.

So both nodes replay their `ImportLog`, and "set aside" outdated copies: they move them to a file. These are
the keys that have left the node, and those of a log that is older than the node's data. Once all nodes run, a
key that no primary has goes into a safety copy, from which `restore` can bring it back.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.data.snapshot import apply_unchecked
from pyredis_cluster.deployment.directory import layout
from pyredis_cluster.deployment.directory.copies import keep_dropped_keys
from pyredis_cluster.deployment.directory.writing import delete_file, write_file
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.persistence.aof.stream import AofFormatError
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.cluster.effects import delete_keys
from pyredis_cluster.server.errors import StartError, StateError
from pyredis_cluster.server.storage.import_log import ImportLog
from pyredis_cluster.server.storage.key_files import DumpedKey, decode_keys, dump_slots, encode_keys

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data.undo_log import Location
    from pyredis_cluster.deployment.node import LocalNode, Member
    from pyredis_cluster.server.server import Server


def protect_moved_keys(server: Server) -> None:
    """Make a cluster node log the keys that migrate to or from it, and replay that log at its start.

    The start also sets aside the keys in slots that the node no longer owns. Call this before the start.
    """
    import_log = server.import_log = ImportLog(server, layout.format_import_log_name)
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
    files = layout.find_import_log(server.disk.names(server.config.text("dir")))
    loaded_ns = import_log.resume(files)
    outdated: list[DumpedKey] = []
    newer: list[DumpedKey] = []
    for name, begun_ns in files.items():
        if begun_ns <= loaded_ns:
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
    """Delete the keys whose slots now belong to other nodes, and set them aside."""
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
    if keys:
        content = encode_keys([*_read_keys(server, layout.MOVED_KEYS), *keys])
        server.disk.replace_content(server.config.in_directory(layout.MOVED_KEYS), content)


def _read_keys(server: Server, name: str) -> list[DumpedKey]:
    """Return the keys in a file of the server, or none if it is missing. Raises OSError and StateError."""
    path = server.config.in_directory(name)
    try:
        return decode_keys(server.disk.read(path))
    except FileNotFoundError:
        return []
    except AofFormatError as error:
        raise StateError(f"{path}: {error}") from None


async def review_moved_keys(nodes: Sequence[Member], directory: Path) -> list[str]:
    """Make a safety copy of the keys that were set aside and that no primary has. Return notes for the user.

    Raises OSError and StateError.
    """
    notes = []
    for node in nodes:
        keys = await node.call(_read_set_aside)
        if not keys:
            continue
        missing = {(each.database, each.key) for each in keys}
        for other in nodes:
            missing = await other.call(_find_missing, missing)
        if missing:
            content = encode_keys(each for each in keys if (each.database, each.key) in missing)
            notes.append(
                f"Node {node.host}:{node.port} has dropped {counted(len(missing), 'key')} from slots that now"
                " belong to another node. The new owner does not have this data. To recover it, use `restore`"
                f" or `up --load` with the copy in {keep_dropped_keys(directory, str(node.port), content)}."
            )
        await node.call(_forget_set_aside)
    return notes


def _read_set_aside(node: LocalNode) -> list[DumpedKey]:
    return _read_keys(node.server, layout.MOVED_KEYS)


def _forget_set_aside(node: LocalNode) -> None:
    node.server.disk.remove(node.server.config.in_directory(layout.MOVED_KEYS))


def _find_missing(node: LocalNode, locations: set[Location]) -> set[Location]:
    """Return the (database, key) pairs in `locations` that this node does not have.

    For a replica, return all pairs, because its keys may be outdated.
    """
    if node.is_replica:
        return locations
    databases = node.server.state.keyspace.databases
    return {(number, key) for number, key in locations if key not in databases[number].values}


async def return_keys(nodes: Sequence[Member], directory: Path) -> None:
    """Give the keys that `restore` has brought back to the owners of their slots.

    The keys of an owner that does not run stay in the file. Raises OSError and StateError.
    """
    for name in layout.list_files(directory, [layout.RETURNING_KEYS]):
        for node in nodes:
            await node.call(_take_own_keys, directory / name)


def _take_own_keys(node: LocalNode, path: Path) -> None:
    """Write and save the keys of the node's slots, and remove them from the file, so they return once."""
    server = node.server
    assert server.cluster is not None
    cluster = server.cluster.core.state
    keys = _read_keys(server, str(path))
    own = [each for each in keys if cluster.slots[key_slot(each.key)] is cluster.myself]
    if not own:
        return
    apply_unchecked(server, [request for each in own for request in each.requests()])
    if server.append_only.write_buffered() or (server.config.save_points and not server.persistence.save()):
        raise StateError(f"Node {node.host}:{node.port} cannot save the keys of {path}.")
    if others := [each for each in keys if cluster.slots[key_slot(each.key)] is not cluster.myself]:
        write_file(path, encode_keys(others))
    else:
        delete_file(path)
