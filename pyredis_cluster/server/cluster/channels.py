"""Tells shard channels from keys. Both have a slot, but channels stay with its owner during a migration."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.execution.declarations.command import PUBSUB
from pyredis_cluster.execution.table import key_positions

if TYPE_CHECKING:
    from pyredis_cluster.cluster.settings import ClusterSettings
    from pyredis_cluster.execution.session import Session


def names_channels(settings: ClusterSettings, name: str) -> bool:
    """Whether the arguments of the command `name` are routed as shard channels."""
    return name in ("ssubscribe", "spublish") or (
        name == "sunsubscribe" and not settings.unsubscribes_like_keys
    )


def keys_before_channels(settings: ClusterSettings, session: Session) -> tuple[list[bytes], bool]:
    """The keys that EXEC looks for in a moving slot, and whether it is routed like SPUBLISH.

    Redis stops looking at the first shard channel. Valkey looks for no key if any pub/sub command is queued.
    """
    keys: list[bytes] = []
    for entry, words in session.transaction.kept_requests if session.transaction is not None else ():
        if settings.is_valkey and PUBSUB in entry.command.flags:
            return [], True
        if names_channels(settings, entry.command.name):
            return keys, True
        keys += [words[position] for position in key_positions(entry, words)]
    return keys, False
