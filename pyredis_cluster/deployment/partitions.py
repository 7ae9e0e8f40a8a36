"""Network partitions, which separate nodes from each other. Clients still reach all nodes."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from pyredis_cluster.deployment.node import LocalNode, Member
from pyredis_cluster.execution.faults.wire import WireTrouble
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.net.network import BUS, REPLICATION, SENTINEL

_BETWEEN_SERVERS: Final = frozenset((BUS, REPLICATION, SENTINEL))
_FAULTS_DISABLED: Final = CommandError("ERR not all of these nodes may have faults")


async def cut(some: Collection[Member], others: Collection[Member], *, one_way: bool = False) -> None:
    """Block all traffic between the nodes in `some` and the nodes in `others`.

    With `one_way`, block only the data that `some` send to `others`. If faults are disabled on one of the
    nodes, raise CommandError and block nothing.
    """
    answers = [await node.query(_allows_faults) for node in (*some, *others)]
    if False in answers:  # A node that is down answers None, and is skipped below.
        raise _FAULTS_DISABLED
    for node in some:
        for other in others:
            await _block_traffic(node, other, blocks_in=not one_way, blocks_out=True)
            await _block_traffic(other, node, blocks_in=True, blocks_out=not one_way)


def _allows_faults(node: LocalNode) -> bool:
    return node.server.state.faults is not None


async def _block_traffic(node: Member, peer: Member, *, blocks_in: bool, blocks_out: bool) -> None:
    """Block incoming or outgoing data on the connections that `node` opens to `peer`, if `node` is up."""
    if node.is_up:
        address = peer.host, peer.port
        trouble = WireTrouble(
            wires=_BETWEEN_SERVERS, peer=address, blocks_in=blocks_in, blocks_out=blocks_out
        )
        await node.call(_begin_wire_fault, trouble)


def _begin_wire_fault(node: LocalNode, trouble: WireTrouble) -> None:
    if (faults := node.server.state.faults) is not None:
        faults.begin(faults.wire_fault(trouble))
