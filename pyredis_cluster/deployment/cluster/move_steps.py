"""The steps of a move of slots, each on one node. `slot_migration.py` has the rules, and calls them in order.

Keys move as with MIGRATE, but without a connection, and so without a login.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Sequence
from typing import Final

from pyredis_cluster.cluster import bitmap
from pyredis_cluster.deployment.events.cluster_watch import format_address
from pyredis_cluster.deployment.local_client import InternalClient
from pyredis_cluster.deployment.node import LocalNode, get_cluster_driver
from pyredis_cluster.deployment.steps import BRIEF_LIMIT_S, HOLD, WAITING_STEP, NodeBusyError
from pyredis_cluster.keyspace.database import Database
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.request import Request, hiredis
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.errors import StateError

_KEYS_PER_GROUP: Final = 500
"""A group ends with the slot that brings it above this number, because clients wait while its keys move."""

ChooseKeys = Callable[[Database, int], list[bytes]]
"""Returns the keys of a slot that should move. Those that do not exist are skipped."""
Location = tuple[int, bytes]
"""The number of a database, and a key in it."""


class NodePausedError(NodeBusyError):
    """A node is paused until the user resumes it, which may never happen."""

    limit_s = BRIEF_LIMIT_S


def require_idle_primary(node: LocalNode) -> None:
    """Raise NodeBusyError if a node would not run MIGRATE now, and StateError if it is no primary."""
    server, freezer = node.server, node.server.freezer
    if freezer.is_paused and math.isfinite(freezer.paused_until_s):
        raise NodeBusyError(f"the server on {node.address} is paused")
    if freezer.is_paused or (server.state.faults is not None and server.state.faults.is_cut_off):
        raise NodePausedError(f"the server on {node.address} is paused")
    if not server.has_whole_dataset or server.state.pauses.is_active or freezer.stalls - {HOLD, WAITING_STEP}:
        raise NodeBusyError(f"the server on {node.address} is loading, busy, or has paused its clients")
    if node.is_replica:
        raise StateError(f"the server on {node.address} has become a replica")


def has_heard_claims(node: LocalNode, slots: Sequence[int], source_id: str, source_epoch: int) -> bool:
    """Whether the target can begin to import, because no message from before the source's claim is left.

    Valkey takes a slot that it imports as soon as a message of the source does not claim it.
    """
    state = get_cluster_driver(node).core.state
    source = state.lookup(source_id)
    if not state.settings.is_valkey or source is None:
        return True
    wanted = bitmap.to_int(bitmap.from_slots(slots))
    headers = [link.last_gossip for link in (source.link, source.inbound_link) if link is not None]
    return all(
        header and header.current_epoch >= source_epoch and bitmap.to_int(header.slots) & wanted == wanted
        for header in headers
    )


def owns(node: LocalNode, slot: int) -> bool:
    """Whether a node claims a slot."""
    state = get_cluster_driver(node).core.state
    return state.slots[slot] is state.myself


def has_imported_keys(node: LocalNode) -> bool:
    """Whether a node has keys of a slot that is still on its way to it."""
    state = get_cluster_driver(node).core.state
    return not node.is_replica and any(map(state.keys_in_slot, state.importing_from))


def choose_group(node: LocalNode, slots: Sequence[int]) -> dict[int, int]:
    """On the source, return the first of `slots`, each with its number of keys."""
    state = get_cluster_driver(node).core.state
    key_counts = {}
    for slot in slots:
        key_counts[slot] = state.keys_in_slot(slot)
        if sum(key_counts.values()) > _KEYS_PER_GROUP:
            break
    return key_counts


def any_keys(db: Database, slot: int, limit: int = sys.maxsize) -> list[bytes]:
    """Choose all keys of a slot, or `limit` of them."""
    return db.keys_in_slot(slot, limit)


def first_keys(db: Database, slot: int, part: float) -> list[bytes]:
    """Choose that share of a slot's keys, in the order of their names."""
    keys = sorted(any_keys(db, slot))
    return keys[: math.ceil(len(keys) * part)]


def export_keys(node: LocalNode, slots: Sequence[int], choose: ChooseKeys) -> dict[Location, Request]:
    """On the source, return a RESTORE request for each chosen key."""
    from pyredis_cluster.commands.keys.migrate import build_restores, log_departures

    _require_held_owner(node, slots)
    state = node.server.state
    if refusal := state.write_stops.refusal(is_write=True, is_ping=False):
        raise hiredis.ReplyError(str(refusal))
    exported: dict[Location, Request] = {}
    for db in state.keyspace.databases:
        restores = build_restores(state, db, [key for slot in slots for key in choose(db, slot)])
        log_departures(state, db, restores)
        exported |= {(db.index, request[1]): request for request in restores}
    node.server.work(state.settle_alone)  # Some keys may have expired.
    return exported


def import_keys(node: LocalNode, slots: Sequence[int], source_id: str, keys: dict[Location, Request]) -> None:
    """On the target, open the slots, and store all keys durably, or none. Raises `hiredis.ReplyError`."""
    require_idle_primary(node)
    _set_slots(node, slots, "IMPORTING", source_id)
    restored = []
    try:
        with InternalClient(node.server) as client:
            client.ignore_stall()
            selected = 0
            for location, request in keys.items():
                if location[0] != selected:
                    client.run("SELECT", selected := location[0])
                client.run(*request, *([b"REPLACE"] if _has_same_value(node, location, request) else []))
                restored.append(location)
        if failure := _commit(node):
            raise StateError(f"the server on {node.address} cannot write its AOF: {failure.strerror}")
    except Exception as error:
        if not node.is_up:
            raise StateError(f"the server on {node.address} has stopped") from None
        _delete(node, restored)
        if isinstance(error, hiredis.ReplyError):
            hint = f" The key {location[1]!r} is on both nodes" if "BUSYKEY" in str(error) else ""
            raise hiredis.ReplyError(f"Target instance replied with error: {error}{hint}") from None
        raise


def _has_same_value(node: LocalNode, location: Location, restore: Request) -> bool:
    """Whether the node has this key already, as after a move that another program has left unfinished."""
    from pyredis_cluster.persistence.rdb.dump import copy_payload, restore_payload

    db = node.server.state.keyspace.databases[location[0]]
    if (own := db.peek(location[1])) is None:
        return False
    try:  # The payload itself may have any form in which the source has loaded the value.
        sent = restore_payload(restore[3], node.server.config, db.keyspace.limits)
    except CommandError:
        return False
    return copy_payload(own.for_dump()) == copy_payload(sent)


def drop_keys(node: LocalNode, slots: Sequence[int], target_id: str, keys: Sequence[Location]) -> None:
    """On the source, open the slots, and delete the keys that the target has stored."""
    _require_held_owner(node, slots)
    _set_slots(node, slots, "MIGRATING", target_id)
    target = get_cluster_driver(node).core.state.lookup(target_id)
    if (recorder := node.server.state.recorder) is not None and target is not None:
        for database, key in keys:
            recorder.note_keys("moved", database, [key], detail=format_address(target))
    _delete(node, keys)


def take_slots(node: LocalNode, slots: Sequence[int], epoch: int) -> None:
    """Make the target the owner, with a config epoch above `epoch`, even if it has not yet heard of that."""
    require_idle_primary(node)
    state = get_cluster_driver(node).core.state
    state.current_epoch = max(state.current_epoch, epoch)
    _set_slots(node, slots, "NODE", state.myself.node_id)


def learn_owner(node: LocalNode, slots: Sequence[int], owner_id: str) -> None:
    """Tell a primary who owns the slots."""
    _set_slots(node, slots, "NODE", owner_id)


def end_empty_imports(node: LocalNode, slots: Sequence[int]) -> list[int]:
    """On the target, close the slots that it is importing but has no key of, and return them."""
    require_idle_primary(node)
    state = get_cluster_driver(node).core.state
    empty = [slot for slot in slots if slot in state.importing_from and not state.keys_in_slot(slot)]
    _set_slots(node, empty, "STABLE")
    return empty


def end_migrations(node: LocalNode, slots: Sequence[int]) -> None:
    """Close those of the slots that a primary is migrating."""
    migrating = get_cluster_driver(node).core.state.migrating_to
    _set_slots(node, [slot for slot in slots if slot in migrating], "STABLE")


def _require_held_owner(node: LocalNode, slots: Sequence[int]) -> None:
    if HOLD not in node.server.freezer.stalls:
        raise StateError(f"the server on {node.address} has restarted")
    for slot in slots:
        if not owns(node, slot):
            raise StateError(f"the server on {node.address} no longer owns slot {slot}")


def _set_slots(node: LocalNode, slots: Sequence[int], action: str, node_id: str = "") -> None:
    """Apply CLUSTER SETSLOT where it changes anything. A Valkey primary also sends it to its replicas."""
    driver = get_cluster_driver(node)
    state, replicas = driver.core.state, node.server.state.replicas
    other = state.lookup(node_id)
    if other is not None and action == "NODE":
        open_slots = state.migrating_to.keys() | state.importing_from.keys()
        slots = [slot for slot in slots if state.slots[slot] is not other or slot in open_slots]
    elif other is not None:
        marks = state.importing_from if action == "IMPORTING" else state.migrating_to
        slots = [slot for slot in slots if marks.get(slot) is not other]
    if not slots or driver.is_replica:
        return
    driver.set_slots(slots, action, node_id)
    if driver.settings.is_valkey and replicas and not node.is_replica:  # It may have lost its last slot.
        for slot in slots:
            replicas.replicate(f"CLUSTER SETSLOT {slot} {action} {node_id}".encode().split())
    node.server.deliver_effects()  # This saves nodes.conf.


def _delete(node: LocalNode, keys: Sequence[Location]) -> None:
    """Delete keys durably. Each slot gets its own DEL, because replicas refuse a mix."""
    from pyredis_cluster.commands.keys.migrate import delete_moved

    state = node.server.state
    groups: dict[tuple[int, int], list[bytes]] = {}
    for db_index, key in keys:
        groups.setdefault((db_index, key_slot(key)), []).append(key)
    for (db_index, _), names in groups.items():
        delete_moved(state, state.keyspace.databases[db_index], names)
        state.settle(db_index, [b"DEL", *names])
    _commit(node)
    state.flush_outboxes()


def _commit(node: LocalNode) -> OSError | None:
    """Pass the changes to the AOF and the replicas, as Redis does before it replies. Return any error."""
    error = node.server.append_only.commit()
    node.server.replicas.stream.send_now()
    return error
