"""Tells shard channels from keys. Both have a slot, but channels stay with its owner during a migration."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.declarations.command import PUBSUB
from pyredis_cluster.execution.table import key_positions

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session

SHARD_PUBSUB: Final = frozenset(("ssubscribe", "sunsubscribe", "spublish"))


def keys_before_channels(session: Session, *, is_valkey: bool) -> tuple[list[bytes], bool]:
    """The keys that EXEC looks for in a moving slot, and whether it is routed like SPUBLISH.

    Redis stops looking at the first shard channel. Valkey looks for no key if any pub/sub command is queued.
    """
    keys: list[bytes] = []
    for entry, words in session.transaction.requests if session.transaction is not None else ():
        if is_valkey and PUBSUB in entry.command.flags:
            return [], True
        if entry.command.name in SHARD_PUBSUB:
            return keys, True
        keys += [words[position] for position in key_positions(entry, words)]
    return keys, False
