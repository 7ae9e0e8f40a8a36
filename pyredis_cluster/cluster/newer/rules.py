"""The points at which a node of Redis 8 or Valkey does more than one of Redis 7.2."""

from __future__ import annotations

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.messages import Extensions, Header, RawExtension
from pyredis_cluster.cluster.newer.extensions import extensions_for, handle_extensions
from pyredis_cluster.cluster.newer.shards import end_marks, follow_shard
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.state import ClusterState


class NewerRules:
    """The object in `ClusterState.newer`, through which the other modules reach this package."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state

    def extensions_for(self, receiver: KnownNode | None) -> tuple[RawExtension, ...]:
        """The extensions to add to a PING, PONG or MEET. `receiver` is None for an unknown node."""
        return extensions_for(self._state, receiver)

    def before_gossip(self, sender: KnownNode, header: Header) -> None:
        """Note the product of `sender`, on which the answer to its message depends."""
        sender.is_valkey = bool(header.flags & wire.READS_LIGHT_PUBLISH)

    def after_gossip(self, sender: KnownNode, header: Header, extensions: Extensions) -> None:
        """Act on a PING, PONG or MEET after all that Redis 7.2 does with it."""
        handle_extensions(self._state, sender, extensions.newer)
        # Without a shard id in the message, the stored one may be outdated.
        if self._state.settings.is_valkey and extensions.shard_id:
            follow_shard(self._state, sender, header)

    def slots_taken(self, owner: KnownNode, taken: int) -> None:
        """Act on a claim by which `owner` has got these slots, which are given as bits."""
        if self._state.settings.is_valkey:
            end_marks(self._state, owner, taken)
