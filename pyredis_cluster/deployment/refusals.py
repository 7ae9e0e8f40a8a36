"""Reads from a server in this process why it refuses or delays clients."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.diagnosis.refusals import (
    Memory,
    Refusal,
    has_refused_logins,
    lack_of_replicas,
    refusal_in,
)
from pyredis_cluster.execution.clients.gate_bits import GATE_BUSY, GATE_LINK_DOWN, GATE_LOADING
from pyredis_cluster.execution.waiting.pause import PausePurpose

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


def find_refusals(server: Server) -> tuple[Refusal, ...]:
    """Return the refusals of a running server. This changes nothing in it."""
    state = server.state
    if state.gate & GATE_LOADING:
        return (Refusal("loading"),)
    found: list[Refusal | None] = []
    if server.clients.admission.is_full:
        found.append(Refusal("max-clients"))
    if state.gate & GATE_BUSY:
        found.append(Refusal("busy"))
    if error := state.write_stops.refusal(is_write=False, is_ping=True):
        found.append(refusal_in(str(error)))
    if state.gate & GATE_LINK_DOWN:
        found.append(Refusal("stale-replica"))
    if server.replication_roles.primary is None:
        found += [_check_memory(server), _check_replicas(server)]
    found.append(_find_pause(server))
    return tuple(filter(None, found))


def _check_memory(server: Server) -> Refusal | None:
    state = server.state
    if not state.maxmemory:
        return None
    memory = Memory(
        used=state.eviction.used_bytes(),
        limit=state.maxmemory,
        policy=state.eviction.evictor.policy,
        keys=state.keyspace.key_count(),
        expiring_keys=sum(len(db.expires) for db in state.keyspace.databases),
        has_refused="OOM" in _list_error_codes(server),
    )
    return memory.refusal


def _check_replicas(server: Server) -> Refusal | None:
    needed = server.config.integer("min-replicas-to-write")
    if not (needed and server.config.integer("min-replicas-max-lag")):
        return None
    return lack_of_replicas(server.replicas.good_count, needed)


def _find_pause(server: Server) -> Refusal | None:
    pauses = server.state.pauses
    if not pauses.is_active:
        return None
    purpose, holds_all_commands, _ = pauses.strictest()
    if purpose is PausePurpose.SHUTDOWN:
        return Refusal("shutting-down")
    if purpose is PausePurpose.SLOT_MIGRATION:
        return Refusal("handover", "slots")
    if purpose is PausePurpose.FAILOVER:
        # A manual failover in a cluster has a reason of its own.
        return Refusal("handover", "role") if server.cluster is None else None
    if holds_all_commands:
        return Refusal("paused", "all commands")
    return Refusal("paused", "writes") if server.replication_roles.primary is None else None


def shows_refused_logins(server: Server) -> bool:
    """Return whether a server has refused a login that may have been a replica's."""
    entries = {entry.command.name: entry for entry in server.state.table.used_entries()}
    failed_auth_calls = entries["auth"].failed_calls if "auth" in entries else 0
    rejected_psync_calls = entries["psync"].rejected_calls if "psync" in entries else 0
    return has_refused_logins(failed_auth_calls, rejected_psync_calls, _list_error_codes(server))


def _list_error_codes(server: Server) -> list[str]:
    return [code.decode("latin-1") for code in server.state.statistics.errors]
