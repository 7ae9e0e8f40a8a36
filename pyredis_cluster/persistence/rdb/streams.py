"""Reads streams from RDB data.

A stream has one of five forms, which are the RDB types 15, 19, 21, 26 and 27:

    number of listpacks, each: id (a string of 16 bytes, big endian), listpack (a string)
    length, last id (two numbers)
    from form 2: first id, greatest deleted id, number of entries ever added
    number of groups, each:
        name, last id; from form 2: number of entries read, 2**64 - 1 if not known
        number of pending entries, each: id (16 bytes), delivery time (8 bytes), delivery count
        number of consumers, each:
            name, seen time (8 bytes); from form 3: active time (8 bytes, -1: never)
            number of its pending entries, each: id (16 bytes)
        form 5: number of released entries, each: id (16 bytes), in the order of their release
    from form 4: see `stream_producers`

A listpack has the fields of its first entry, then the entries:

    number of entries, number of deleted ones, number of fields, fields, 0
    each entry: flags (1: deleted, 2: the same fields), id (its two numbers minus those of the listpack's id),
                with flag 2 only the values, else the number of fields and the field/value pairs;
                number of the elements of this entry up to here

Source: rdbLoadObject and streamIteratorGetID of Redis 7.2.
"""

from __future__ import annotations

from itertools import zip_longest
from struct import Struct

from pyredis_cluster.keyspace.types.stream import Stream, StreamConsumer, StreamGroup, StreamNode
from pyredis_cluster.keyspace.types.stream_group import PendingEntry
from pyredis_cluster.keyspace.types.stream_id import MIN_ID, StreamId, previous_id
from pyredis_cluster.keyspace.types.stream_node import Item
from pyredis_cluster.persistence.rdb.errors import RdbError, short_read
from pyredis_cluster.persistence.rdb.packed import listpack_elements
from pyredis_cluster.persistence.rdb.strings import read_length, read_string

_ID = Struct(">QQ")
_TIME = Struct("<q")
_MASK = (1 << 64) - 1
_DELETED = 1
_SAME_FIELDS = 2
_NODE_CHECK_FAILED = "Stream listpack integrity check failed."


def read_stream(data: bytes, position: int, form: int) -> tuple[Stream, int]:
    """Read a stream. Returns it with the position after it. Raises RdbError, IndexError.

    `form` is 1 to 5, for the RDB types 15, 19, 21, 26 and 27. A stream whose stored length differs from its
    number of entries is refused, because Redis trusts that length.
    """
    start = position
    stream = Stream()
    count, position = read_length(data, position)
    nodes: dict[StreamId, StreamNode] = {}
    for _ in range(_bounded(count, data, position)):
        node_start = position
        node, position = _read_node(data, position)
        if node.master_id in nodes:
            raise RdbError("Listpack re-added with existing key", node_start)
        nodes[node.master_id] = node
    length, position = read_length(data, position)
    stream.last_id, position = _read_id(data, position)
    if form >= 2:
        stream.first_id, position = _read_id(data, position)
        stream.max_deleted_id, position = _read_id(data, position)
        stream.entries_added, position = read_length(data, position)
    else:
        stream.entries_added = length
    _fill(stream, nodes, length, start)
    count, position = read_length(data, position)
    groups: dict[bytes, StreamGroup] = {}
    for _ in range(_bounded(count, data, position)):
        group_start = position
        name, position = read_string(data, position)
        group, position = _read_group(data, position, form, stream)
        if name in groups:
            raise RdbError(
                f"Duplicated consumer group name {name.decode(errors='backslashreplace')}", group_start
            )
        groups[name] = group
    stream.groups = groups
    if form >= 4:
        from pyredis_cluster.persistence.rdb.stream_producers import read_producers

        stream.producers, position = read_producers(data, position)
    return stream, position


def _fill(stream: Stream, nodes: dict[StreamId, StreamNode], length: int, start: int) -> None:
    found = [node for _, node in sorted(nodes.items())]
    for node, following in zip_longest(found, found[1:]):
        last_id = stream.last_id if following is None else previous_id(following.master_id)
        if not node.is_in_order(last_id):
            # Before Redis 7.0, new entries could get the ids of deleted ones, so the ids may be out of order.
            # Without the deleted entries they must be in order.
            node = node.without_tombstones()
            if not node.is_in_order(last_id):
                raise RdbError(_NODE_CHECK_FAILED, start)
        if len(node):
            stream.nodes.append(node)
    stream.length = sum(node.live_count for node in stream.nodes)
    if length != stream.length:
        raise RdbError("Stream length inconsistent with rax entries", start)
    for node in stream.nodes[:-2]:
        node.pack()
    stream.first_id = next((entry_id for entry_id, _ in stream), MIN_ID)


def _read_node(data: bytes, position: int) -> tuple[StreamNode, int]:
    start = position
    key, position = read_string(data, position)
    if len(key) != _ID.size:
        raise RdbError("Stream node key entry is not the size of a stream ID", start)
    master: StreamId = _ID.unpack(key)
    blob, position = read_string(data, position)
    try:
        elements = listpack_elements(blob)
        if not elements:
            raise RdbError("Empty listpack inside stream", start)
        node = _node_of(master, elements)
    except (ValueError, IndexError):
        # Not a short read: the listpack is complete but invalid, and more data would not help.
        raise RdbError(_NODE_CHECK_FAILED, start) from None
    return node, position


def _node_of(master: StreamId, elements: list[bytes]) -> StreamNode:
    """Build a node from the elements of its listpack. Raises ValueError or IndexError if they are invalid."""
    live, deleted, width = int(elements[0]), int(elements[1]), int(elements[2])
    place = 3 + width
    if not 0 <= width <= len(elements) or live < 0 or deleted < 0 or int(elements[place]) != 0:
        raise ValueError("no master entry")
    fields = elements[3:place]
    fields_without_values = [b""] * (2 * width)
    fields_without_values[::2] = fields
    master_ms, master_seq = master
    entries: list[tuple[StreamId, Item]] = []
    tombstones: list[int] = []
    size = len(elements)
    place += 1
    while place < size:
        flags = int(elements[place])
        entry_id = (
            (master_ms + int(elements[place + 1])) & _MASK,
            (master_seq + int(elements[place + 2])) & _MASK,
        )
        begin = place
        place += 3
        if flags & _SAME_FIELDS:
            item = fields_without_values.copy()
            item[1::2] = elements[place : place + width]
            place += width
        else:
            count = int(elements[place])
            if not 0 <= count <= size:
                raise ValueError("no number of fields")
            item = elements[place + 1 : place + 1 + 2 * count]
            place += 1 + 2 * count
        if int(elements[place]) != place - begin:
            raise ValueError("another number of elements than the entry says")
        place += 1
        if flags & _DELETED:
            tombstones.append(len(entries))
        entries.append((entry_id, item))
    if len(tombstones) != deleted or len(entries) - deleted != live or not entries:
        raise ValueError("another number of entries than the master entry says")
    return StreamNode.of(master, tuple(fields), entries, tombstones)


def _read_group(data: bytes, position: int, form: int, stream: Stream) -> tuple[StreamGroup, int]:
    start = position
    last_id, position = _read_id(data, position)
    entries_read: int | None
    if form >= 2:
        entries_read, position = read_length(data, position)
        if entries_read == _MASK:
            entries_read = None
    else:
        entries_read = estimated_entries_read(stream, last_id)
    group = StreamGroup(last_id, entries_read)
    deliveries, position = _read_deliveries(data, position)
    count, position = read_length(data, position)
    for _ in range(_bounded(count, data, position)):
        position = _read_consumer(data, position, form, group, deliveries)
    if form >= 5:
        position = _read_released(data, position, group, deliveries)
    if len(group.pending) != len(deliveries):
        raise RdbError("Stream CG PEL entry without consumer", start)
    return group, position


def _read_released(
    data: bytes, position: int, group: StreamGroup, deliveries: dict[StreamId, tuple[int, int]]
) -> int:
    count, position = read_length(data, position)
    for _ in range(_bounded(count, data, position)):
        start = position
        entry_id, position = _read_raw_id(data, position)
        if entry_id not in deliveries or entry_id in group.pending:
            raise RdbError("Stream NACK zone entry is not an unowned entry of the group PEL", start)
        group.release(entry_id, deliveries[entry_id][1])
    return position


def _read_deliveries(data: bytes, position: int) -> tuple[dict[StreamId, tuple[int, int]], int]:
    """Read the pending entries of a group: their ids, each with its delivery time and delivery count.

    The consumers that own them follow later in the data.
    """
    count, position = read_length(data, position)
    found: dict[StreamId, tuple[int, int]] = {}
    for _ in range(_bounded(count, data, position)):
        start = position
        entry_id, position = _read_raw_id(data, position)
        time_ms, position = _read_time(data, position)
        times, position = read_length(data, position)
        if entry_id in found:
            raise RdbError("Duplicated global PEL entry loading stream consumer group", start)
        found[entry_id] = time_ms, times
    return found, position


def _read_consumer(
    data: bytes, position: int, form: int, group: StreamGroup, deliveries: dict[StreamId, tuple[int, int]]
) -> int:
    start = position
    name, position = read_string(data, position)
    if name in group.consumers:
        raise RdbError("Duplicate stream consumer detected.", start)
    seen_ms, position = _read_time(data, position)
    active_ms: int | None = seen_ms
    if form >= 3:
        active_ms, position = _read_time(data, position)
        if active_ms == -1:
            active_ms = None
    consumer = group.consumers[name] = StreamConsumer(name, seen_ms, active_ms)
    count, position = read_length(data, position)
    for _ in range(_bounded(count, data, position)):
        start = position
        entry_id, position = _read_raw_id(data, position)
        delivery = deliveries.get(entry_id)
        if delivery is None:
            raise RdbError("Consumer entry not found in group global PEL", start)
        if entry_id in group.pending:
            raise RdbError("Duplicated consumer PEL entry  loading a stream consumer group", start)
        group.add(entry_id, PendingEntry(consumer, *delivery))
    return position


def estimated_entries_read(stream: Stream, last_id: StreamId) -> int | None:
    """How many entries a group has read, up to and including `last_id`. None if that cannot be known.

    This is for old files, which do not store that number. They do not store the greatest deleted id either,
    so `stream.max_deleted_id` is ignored.
    """
    max_deleted_id, stream.max_deleted_id = stream.max_deleted_id, MIN_ID
    try:
        return stream.entries_read_at(last_id)
    finally:
        stream.max_deleted_id = max_deleted_id


def _read_id(data: bytes, position: int) -> tuple[StreamId, int]:
    ms, position = read_length(data, position)
    seq, position = read_length(data, position)
    return (ms, seq), position


def _read_raw_id(data: bytes, position: int) -> tuple[StreamId, int]:
    end = position + _ID.size
    if end > len(data):
        raise short_read(position)
    found: StreamId = _ID.unpack_from(data, position)
    return found, end


def _read_time(data: bytes, position: int) -> tuple[int, int]:
    end = position + _TIME.size
    if end > len(data):
        raise short_read(position)
    return _TIME.unpack_from(data, position)[0], end


def _bounded(count: int, data: bytes, position: int) -> int:
    """Return `count`, after checking that the data is long enough for so many items."""
    if count > len(data) - position:
        raise short_read(position)
    return count
