"""Publishes keyspace events together with the hash fields that they concern ("subkey notifications")."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.config.events import (
    NOTIFY_SUBKEYEVENT,
    NOTIFY_SUBKEYSPACE,
    NOTIFY_SUBKEYSPACE_EVENT,
    NOTIFY_SUBKEYSPACE_ITEM,
)

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState


def publish_fields(
    server: ServerState, database: int, key: bytes, event: bytes, fields: Sequence[bytes]
) -> None:
    """Publish an event on each kind of channel that notify-keyspace-events has enabled."""
    flags, publish = server.notify_flags, server.pubsub.publish
    listed = b",".join(b"%d:%b" % (len(field), field) for field in fields)
    if flags & NOTIFY_SUBKEYSPACE:
        publish(b"__subkeyspace@%d__:%b" % (database, key), b"%b|%b" % (event, listed))
    if flags & NOTIFY_SUBKEYEVENT:
        publish(b"__subkeyevent@%d__:%b" % (database, event), b"%d:%b|%b" % (len(key), key, listed))
    # A line feed separates key and field, so a key that contains one would be ambiguous.
    if flags & NOTIFY_SUBKEYSPACE_ITEM and b"\n" not in key:
        for field in fields:
            publish(b"__subkeyspaceitem@%d__:%b\n%b" % (database, key, field), event)
    if flags & NOTIFY_SUBKEYSPACE_EVENT:
        publish(b"__subkeyspaceevent@%d__:%b|%b" % (database, event, key), listed)
