"""Shifts the times in a stream's consumer groups, so that idle times stay the same after a reset."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.deployment.data.undo_log import KeyCopy, Location
from pyredis_cluster.deployment.initial_data.keys import InitialKeys
from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.dump import copy_payload, decode_copy

_STREAM_TYPES: Final = frozenset(
    (
        opcodes.TYPE_STREAM_LISTPACKS,
        opcodes.TYPE_STREAM_LISTPACKS_2,
        opcodes.TYPE_STREAM_LISTPACKS_3,
        opcodes.TYPE_STREAM_LISTPACKS_4,
        opcodes.TYPE_STREAM_LISTPACKS_5,
    )
)


def measure_streams_with_consumers(keys: InitialKeys, limits: EncodingLimits) -> dict[Location, int]:
    """Return the size of each stream that has consumers. O(keys), and O(size) for each stream."""
    return {
        (number, name): len(content)
        for number, columns in keys.databases.items()
        for name, kind, content, _ in columns.rows()
        if kind in _STREAM_TYPES and isinstance(content, bytes)
        if any(group.consumers for group in _decode(kind, content, limits).groups.values())
    }


def shift_consumer_times(copy: KeyCopy, delay_ms: int, limits: EncodingLimits) -> KeyCopy:
    """Return a copy of a stream with all delivery and consumer times `delay_ms` later. O(size)."""
    payload = copy.content
    assert isinstance(payload, bytes)
    stream = _decode(payload[0], payload[1:], limits)
    shift_consumers(stream, delay_ms)
    return copy._replace(content=copy_payload(stream))


def shift_consumers(stream: Stream, delay_ms: int) -> None:
    """Make all delivery and consumer times of a stream `delay_ms` later."""
    for group in stream.groups.values():
        for consumer in group.consumers.values():
            consumer.seen_ms = max(consumer.seen_ms + delay_ms, 0)
            if consumer.active_ms is not None:
                consumer.active_ms = max(consumer.active_ms + delay_ms, 0)
            for entry_id, entry in consumer.pending.items():
                group.assign(entry_id, entry, consumer, max(entry.delivery_time_ms + delay_ms, 0))


def _decode(kind: int, data: bytes, limits: EncodingLimits) -> Stream:
    stream = decode_copy(kind, data, limits)
    assert isinstance(stream, Stream)
    return stream
