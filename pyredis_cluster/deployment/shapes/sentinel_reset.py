"""Leads the clients of sentinels back to the initial primary when a reset restarts the nodes.

To a client that has followed a failover, the reset is another failover. Real sentinels tell it of one in two
ways, and most libraries notice only one of them: they publish +switch-master, and they close the connections
of the demoted server.
"""

from __future__ import annotations

from collections.abc import Mapping

from pyredis_cluster.deployment.node import LocalNode


def read_primary_addresses(sentinel: LocalNode) -> dict[bytes, bytes]:
    """Return the address that a sentinel has for each name of a primary."""
    from pyredis_cluster.sentinel.shortcuts import list_master_addresses  # only where there are sentinels

    assert sentinel.server.sentinel is not None
    return list_master_addresses(sentinel.server.sentinel.core.state)


def announce_primaries(sentinel: LocalNode, addresses: Mapping[bytes, bytes]) -> None:
    """Tell the subscribers of a sentinel that its primaries return to these addresses.

    Call this before the restart, because a library may take seconds to subscribe again.
    """
    from pyredis_cluster.sentinel.shortcuts import announce_switches  # only where there are sentinels

    server = sentinel.server
    assert server.sentinel is not None
    server.work(announce_switches, (server.sentinel.core.state, addresses))
    server.work(server.sentinel.flush)


def disconnect_clients_if_replica(node: LocalNode) -> None:
    """Close the connections of applications to a replica. Call this when the sentinels answer again.

    The servers start before the sentinels. A client that reconnects in between falls back on its last
    primary, which is now a replica, and does not ask the sentinels again while that connection lasts.
    """
    if not node.is_replica:
        return
    for session in list(node.server.state.sessions.values()):
        is_from_node = session.obeys or session.is_sentinel
        if not (is_from_node or session.waits_in_fault or session.is_closing):
            session.close(after_flush=False)
