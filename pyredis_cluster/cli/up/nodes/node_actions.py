"""Carries out `pyredis-cluster node` in the process of `up`. This works even if FAULT is disabled."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Final

from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.nodes.fleet import Fleet
from pyredis_cluster.cli.up.nodes.up_node import UpNode
from pyredis_cluster.deployment.configuration.changes import NO_CHANGES, NodeChanges
from pyredis_cluster.deployment.directory.newest_data import use_snapshot_of_replica
from pyredis_cluster.deployment.node import LocalNode
from pyredis_cluster.deployment.node_state import NodeState, collect_states, read_state
from pyredis_cluster.server.errors import MissingError, StartError, StateError, UnsupportedError

_PAST_TENSES: Final = {
    "stop": "Stopped",
    "kill": "Killed",
    "start": "Started",
    "restart": "Restarted",
    "pause": "Paused",
    "resume": "Resumed",
}


async def act_on_node(fleet: Fleet, action: str, port: int, changes: NodeChanges = NO_CHANGES) -> str:
    """Carry out an action, such as `kill`, and return a sentence about the result. Raises UpError."""
    node = next((node for node in fleet.deployment.nodes if node.port == port), None)
    if node is None:
        raise UpError(f"The node on port {port} has been removed.")
    address = f"{node.host}:{port}"
    if action == "start" and node.is_up:
        if changes != NO_CHANGES:
            raise UpError(f"{address} is already running. Use `node restart` to change its version.")
        is_paused = await node.query(UpNode.run_state) != "running"
        return (
            f"{address} is paused. Resume it with `pyredis-cluster node resume {port}`."
            if is_paused
            else f"{address} is already running."
        )
    if action in ("stop", "kill") and not node.is_up:
        return f"{address} is already down."
    if action in ("pause", "resume") and not node.is_up:
        raise UpError(f"{address} is down. Start it with `pyredis-cluster node start {port}`.")
    replicas = await _find_replicas(fleet, port) if action in ("start", "restart") else []
    fleet.awaited_nodes.add(node)
    try:
        await _perform(fleet, action, node, changes)
    except StartError as error:  # Its text names the node.
        raise UpError(f"{error}{_describe_copy(fleet, changes)}") from None
    except (MissingError, StateError, UnsupportedError, OSError) as error:
        raise UpError(f"Cannot {action} {address}: {error}") from None
    finally:
        if node.is_up:
            fleet.awaited_nodes.discard(node)
    warning = await _warn_of_resync(node, replicas)
    return f"{_PAST_TENSES[action]} {address}.{warning}{_describe_copy(fleet, changes)}"


async def keep_data_of_replicas(fleet: Fleet, node: Any) -> list[str]:
    """Give an ended primary the data of its running replicas, which its start would otherwise replace.

    Return notes for the user. Raises UpError.
    """
    states = await _find_replicas(fleet, node.port)
    if not states:
        return []
    newest = max(states, key=lambda state: state.offset)
    replica = next(other for other in fleet.deployment.running if other.port == newest.port)
    try:
        if not await replica.call(UpNode.save_snapshot):
            return []
        plans = fleet.node_plans  # A node that has moved keeps the folder of its first port.
        return use_snapshot_of_replica(
            fleet.directory, fleet.start_options, plans[node].port, plans[replica].port
        )
    except (StateError, OSError) as error:
        raise UpError(
            f"{node.host}:{node.port} was not started, because its replica {newest.address} would lose its"
            f" data: {error}"
        ) from None


def _describe_copy(fleet: Fleet, changes: NodeChanges) -> str:
    """Return a further line about the safety copy, if a start with `changes` has one."""
    sentence = fleet.deployment.safety_copy.describe() if changes.directives else ""
    return f"\n{sentence}" if sentence else ""


async def _find_replicas(fleet: Fleet, port: int) -> list[NodeState]:
    """Return the states of the running nodes that follow the node on `port`, even if that is down."""
    states = await collect_states(fleet.deployment.running)
    return [state for state in states if state.primary is not None and state.primary[1] == port]


async def _warn_of_resync(node: Any, replicas: Sequence[NodeState]) -> str:
    """Return a warning, after a space, for a node that has started with older data than its `replicas`."""
    if not replicas:
        return ""
    state = await node.query(read_state)
    if state is not None and state.node_id and state.node_id not in replicas[0].view:
        return (
            " It has a new id, as after the loss of nodes.conf, and is no longer in the cluster. Its replicas"
            " may still replace their data with its own. `pyredis-cluster status` says what to do."
        )
    is_up_to_date = state is not None and all(replica.offset <= state.offset for replica in replicas)
    if is_up_to_date or await node.query(_has_aof):
        return ""
    return (
        " It is still the primary, so its replicas will copy its data and lose any writes that it had not"
        " saved."
    )


def _has_aof(node: LocalNode) -> bool:
    return node.server.append_only.has_all_data


async def _perform(fleet: Fleet, action: str, node: Any, changes: NodeChanges) -> None:
    match action:
        case "stop":
            await _stop(node)
        case "start" | "restart":
            await fleet.deployment.start_node(node, changes, lambda: _stop(node))
        case "pause":
            await fleet.run_operation("pause", [node.port, math.inf])
        case "kill" | "resume":
            await fleet.run_operation(action, [node.port])


async def _stop(node: Any) -> None:
    """Stop a node if it runs. Unlike FAULT, leave it running if it cannot save its data."""
    if node.is_up:
        await node.call(UpNode.stop_if_saved)
        await node.wait_until_ended()
