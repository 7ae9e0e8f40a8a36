"""Undoes what a test has changed on a running server. Each step costs little if there is nothing to undo."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.local_client import LocalClient

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.server.server import Server


def clear(server: Server, settings: Mapping[str, object]) -> None:
    """Delete all data, and reset the users, the statistics, and the directives to `settings`."""
    config, state = server.config, server.state
    settings = _with_role(settings, server)
    if config.values != settings:
        for name, value in settings.items():
            if config.value(name) != value:
                config.put(name, value)
    state.users.restore()
    if not config.is_sentinel:
        _delete_data(server)
    server.close_node_clients()
    server.persistence.forget_saves()
    _forget_history(state)


def was_used(server: Server, settings: Mapping[str, object]) -> bool:
    """Whether anything has happened to a server since `clear`, which zeroes its statistics."""
    state, statistics = server.state, server.state.statistics
    return bool(
        statistics.connections_received
        or statistics.net_input_bytes
        or statistics.total_error_replies
        or state.table.total_calls()
        or any(db.values for db in state.keyspace.databases)
        or server.config.values != _with_role(settings, server)
    )


def _with_role(settings: Mapping[str, object], server: Server) -> Mapping[str, object]:
    return {**settings, "replicaof": server.config.value("replicaof")}


def _delete_data(server: Server) -> None:
    """Delete keys, functions and scripts by commands, which replicas and the AOF get, too."""
    state = server.state
    requests: list[Sequence[str | bytes]] = [("SCRIPT", "FLUSH")] if state.scripting is not None else []
    if server.replication_roles.primary is None:
        requests += state.modules.clearing_requests()
        requests.append(("FLUSHALL", "SYNC"))
        if state.function_libraries:
            requests.append(("FUNCTION", "FLUSH"))
    if requests:
        with LocalClient(server) as client:
            for request in requests:
                client.run(*request)


def _forget_history(state: ServerState) -> None:
    state.acl_log.entries.clear()
    state.reset_statistics()
    state.slowlog.clear()
    state.peak_memory = 0
    state.latency.reset()
    if state.maintenance is not None:
        state.maintenance.forget_history()
    if state.hot_keys is not None:
        state.hot_keys.stop()
        state.hot_keys = None
    if state.valkey is not None:
        state.valkey.large_requests.clear()
        state.valkey.large_replies.clear()
