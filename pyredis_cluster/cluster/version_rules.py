"""Hooks for the cluster bus behaviour that Redis 8 and Valkey add to Redis 7.2."""

from __future__ import annotations

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.extensions import extensions_for, handle_extensions
from pyredis_cluster.cluster.messages import Extensions, Header, RawExtension
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.shards import end_marks, follow_shard
from pyredis_cluster.cluster.state import ClusterState


class VersionRules:
    """The hooks that the cluster logic calls, through `ClusterState.version_rules`, in versions after 7.2."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state

    def extensions_for(self, receiver: KnownNode | None) -> tuple[RawExtension, ...]:
        """The extensions to add to a PING, PONG or MEET. `receiver` is None for an unknown node."""
        return extensions_for(self._state, receiver)

    def before_gossip(self, sender: KnownNode, header: Header) -> None:
        """Record whether `sender` is Redis or Valkey, because the answer to its message depends on that."""
        sender.is_valkey = bool(header.flags & wire.READS_LIGHT_PUBLISH)
        # Both features came with Valkey 8.1, and share a flag.
        sender.accepts_repeated_meet = bool(header.flags & wire.READS_LIGHT_MODULE)

    def after_gossip(self, sender: KnownNode, header: Header, extensions: Extensions) -> None:
        """Handle newer extensions and shard changes in a PING, PONG or MEET, after the usual processing."""
        handle_extensions(self._state, sender, extensions.newer)
        # Act on the sender's shard only if the message has a shard id: the stored id may be outdated.
        if self._state.settings.is_valkey and extensions.shard_id:
            follow_shard(self._state, sender, header)

    def slots_taken(self, owner: KnownNode, taken: int) -> None:
        """Called when `owner` takes over the slots in the bitmap `taken`.

        In Valkey, this clears the migrating or importing state of each of these slots, unless `owner` belongs
        to the shard that the slot is being moved from.
        """
        if self._state.settings.is_valkey:
            end_marks(self._state, owner, taken)
