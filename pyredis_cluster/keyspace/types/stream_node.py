"""Nodes of a stream: the entries that share a listpack in Redis.

Clients can notice where a node ends: XTRIM with `~` removes only whole nodes, and XINFO counts nodes. So
entries are divided among nodes exactly as in Redis. The last node of a stream takes new entries, and holds
their strings in a list. A node that is full is packed into one `bytes` object, which takes about as much
memory as the listpack of Redis.

Source: the comments of streamAppendItem in t_stream.c of Redis 7.2 have the layout of the listpack.
"""

from __future__ import annotations

import marshal
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from operator import lt
from typing import Self

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.listpack import (
    EMPTY_LISTPACK_BYTES,
    entries_bytes,
    entry_bytes,
    integer_bytes,
)
from pyredis_cluster.keyspace.types.sizes import allocated_listpack_bytes
from pyredis_cluster.keyspace.types.stream_id import HIGHEST, StreamId
from pyredis_cluster.keyspace.types.stream_replies import entry_reply

Item = Sequence[bytes]
"""The content of a stream entry: field, value, field, value, …"""

MAX_NODE_BYTES = 1 << 30
"""No listpack of a stream grows larger, whatever `stream-node-max-bytes` says."""

_PLAIN_MARSHAL = 2
"""The `marshal` format version for packing nodes.

Later versions look for objects that occur twice, which would take most of the packing time.
"""
_SMALLEST_INTEGER_BYTES = 2
_MOST_FIXED_BYTES = 34
"""Maximum listpack overhead of an entry in bytes: its flags, id, field count and element count."""


class StreamNode:
    """Entries in ascending order of their ids, the deleted ones included.

    `milliseconds` and `sequences` are the two parts of the ids. `tombstones` is an integer with one bit for
    each entry, which is set if the entry was deleted. Deleted entries keep their places in the node.
    `master_id` and `master_fields` are those of the first entry that the node ever had. Redis stores only
    how the other entries differ from that one.
    """

    __slots__ = (
        "_ends",
        "_exact_bytes",
        "_has_master_fields",
        "_measured",
        "_most_bytes",
        "_open_width",
        "_packed",
        "_parts",
        "_width",
        "master_fields",
        "master_id",
        "milliseconds",
        "sequences",
        "tombstones",
    )

    def __init__(self, master_id: StreamId, master_fields: tuple[bytes, ...]) -> None:
        self.master_id = master_id
        self.master_fields = master_fields
        self.milliseconds: array[int] = array("Q")
        self.sequences: array[int] = array("Q")
        self.tombstones = 0
        self._parts: list[bytes] | None = []
        """Fields and values of all entries; None in a packed node."""
        self._width = 2 * len(master_fields)
        """The number of fields and values of each entry. Used only while `_ends` is None."""
        self._open_width = self._width
        """The number of fields and values with which an entry can be appended without `_prepare_for`.

        -1 if every entry needs that call: the node is packed, or its entries differ in length.
        """
        self._ends: list[int] | None = None
        """The end of each entry in `_parts`. None if all entries have the same number of fields."""
        self._packed: bytes | None = None
        self._has_master_fields = False
        """Whether all entries of a packed node have the fields of the first one.

        Then only values are stored.
        """
        self._measured = 0
        """The number of entries whose listpack elements are included in `_exact_bytes`."""
        self._exact_bytes = self._master_bytes()
        self._most_bytes = EMPTY_LISTPACK_BYTES + _MOST_FIXED_BYTES + self._exact_bytes
        """An upper limit of the listpack's length, which is faster to update than the exact length."""

    @classmethod
    def of(
        cls,
        master_id: StreamId,
        master_fields: tuple[bytes, ...],
        entries: Iterable[tuple[StreamId, Item]],
        tombstones: Iterable[int] = (),
    ) -> Self:
        """A node of these entries; `tombstones` are the indices of deleted ones. O(n)."""
        made = cls(master_id, master_fields)
        parts: list[bytes] = []
        ends: list[int] = []
        for (ms, seq), item in entries:
            made.milliseconds.append(ms)
            made.sequences.append(seq)
            parts += item
            ends.append(len(parts))
            if len(item) != made._width:
                made._ends = ends
                made._open_width = -1
        made._parts = parts
        made._most_bytes += _most_string_bytes(len(parts), sum(map(len, parts)))
        made._most_bytes += _MOST_FIXED_BYTES * len(ends)
        for place in tombstones:
            made.tombstones |= 1 << place
        return made

    def __len__(self) -> int:
        """The number of entries in this node, including the deleted ones. O(1)."""
        return len(self.sequences)

    @property
    def live_count(self) -> int:
        """The number of entries in this node that were not deleted. O(1)."""
        return len(self.sequences) - self.tombstones.bit_count()

    def append(self, entry_id: StreamId, item: Item, limits: EncodingLimits) -> bool:
        """Add an entry, unless Redis would put it into a new node. Returns whether it was added.

        O(fields).
        """
        sequences = self.sequences
        width = len(item)
        # Most entries have a single field. Adding its two lengths directly is faster than `sum`.
        text_bytes = len(item[0]) + len(item[1]) if width == 2 else sum(map(len, item))
        most_bytes = self._most_bytes + text_bytes
        # Compute the size of the node only if it may have reached a limit, which is rare.
        if len(sequences) >= limits.stream_node_max_entries or most_bytes >= limits.stream_node_max_bytes:
            if not self._has_room(text_bytes, limits):
                return False
            most_bytes = self._most_bytes + text_bytes
        if width != self._open_width:
            self._prepare_for(item)
            sequences = self.sequences
        ms, seq = entry_id
        self.milliseconds.append(ms)
        sequences.append(seq)
        self._parts.extend(item)  # type: ignore[union-attr]
        if self._ends is not None:
            self._ends.append(len(self._parts))  # type: ignore[arg-type]
        self._most_bytes = most_bytes + (text_bytes >> 3) + 2 * width + _MOST_FIXED_BYTES
        return True

    def _has_room(self, text_bytes: int, limits: EncodingLimits) -> bool:
        if not self.sequences:
            return True
        most_entries = limits.stream_node_max_entries
        if most_entries and len(self.sequences) >= most_entries:
            return False
        most_bytes = limits.stream_node_max_bytes
        if not 0 < most_bytes < MAX_NODE_BYTES:
            most_bytes = MAX_NODE_BYTES
        if self._most_bytes + text_bytes >= most_bytes:
            self._estimate_size()
        return self._most_bytes + text_bytes < most_bytes or self.size_bytes + text_bytes < most_bytes

    def _estimate_size(self) -> None:
        """Tighten the upper bound of the node's listpack size, without computing the exact size.

        O(n), in fast C code.
        """
        parts = self._unpacked()
        sequences = self.sequences
        master_ms, master_seq = self.master_id
        entry_size = (
            2 * _SMALLEST_INTEGER_BYTES
            + integer_bytes(self.milliseconds[-1] - master_ms)
            + max(integer_bytes(max(sequences) - master_seq), integer_bytes(-master_seq))
        )
        if self._have_master_fields(parts):
            parts = parts[1::2]
        else:
            entry_size += _MOST_FIXED_BYTES
        text_bytes = sum(map(len, parts))
        self._most_bytes = (
            EMPTY_LISTPACK_BYTES
            + _MOST_FIXED_BYTES
            + self._master_bytes()
            + entry_size * len(sequences)
            + _most_string_bytes(len(parts), text_bytes)
        )

    def _have_master_fields(self, parts: list[bytes]) -> bool:
        """Whether all entries have the same fields as the first one that the node ever had. O(n), in C."""
        count = len(self.sequences)
        return self._ends is None and all(
            parts[2 * at :: self._width].count(field) == count for at, field in enumerate(self.master_fields)
        )

    def _master_bytes(self) -> int:
        fields = self.master_fields
        return integer_bytes(len(fields)) + entries_bytes(fields) + _SMALLEST_INTEGER_BYTES

    def _prepare_for(self, item: Item) -> None:
        """Prepare the node for the new entry `item`: unpack the node if it is packed.

        If `item` has more or fewer fields than the other entries, the node must record where each entry ends.
        """
        if self._packed is not None:
            # Unpack the node: the nodes after it were removed, so it takes new entries again.
            self._reopen()
        if self._ends is None and len(item) != self._width:
            self._ends = [self._width * place for place in range(1, len(self.sequences) + 1)]
            self._open_width = -1

    @property
    def size_bytes(self) -> int:
        """The size that the node's listpack has in Redis. O(entries added since the last call)."""
        live = self.live_count
        size = EMPTY_LISTPACK_BYTES + integer_bytes(live) + integer_bytes(len(self) - live) + self._measure()
        self._most_bytes = size
        return size

    def counted_bytes(self) -> int:
        """The bytes that Redis allocates for the listpack. Deleting entries does not change the result."""
        return allocated_listpack_bytes(2 * _SMALLEST_INTEGER_BYTES + self._measure())

    def _measure(self) -> int:
        """The size of the listpack's entries, without its two counters. O(entries added since last time)."""
        count = len(self.sequences)
        if self._measured < count:
            places = range(self._measured, count)
            self._measured = count
            self._exact_bytes += sum(map(self._entry_bytes, places, self.items(places)))
        return self._exact_bytes

    def _entry_bytes(self, place: int, item: Item) -> int:
        ms, seq = self.master_id
        size = (
            _SMALLEST_INTEGER_BYTES
            + integer_bytes(signed_64(self.milliseconds[place] - ms))
            + integer_bytes(signed_64(self.sequences[place] - seq))
        )
        fields = item[::2]
        elements = 3 + len(fields)
        size += sum(map(entry_bytes, item[1::2]))
        if tuple(fields) != self.master_fields:
            elements += len(fields) + 1
            size += integer_bytes(len(fields)) + sum(map(entry_bytes, fields))
        return size + integer_bytes(elements)

    def pack(self) -> None:
        """Store the entries in less memory, because no more are expected to be added. O(n), in C."""
        parts = self._parts
        if parts is None:
            return
        self._has_master_fields = self._have_master_fields(parts)
        self._packed = marshal.dumps(parts[1::2] if self._has_master_fields else parts, _PLAIN_MARSHAL)
        self._parts = None
        self._open_width = -1
        # Replace the arrays by copies, which take less memory: the originals have room for more elements.
        self.milliseconds = self.milliseconds[:]
        self.sequences = self.sequences[:]

    def _unpacked(self) -> list[bytes]:
        """The fields and values of all entries as one list. O(n) for a packed node, in C."""
        if self._parts is not None:
            return self._parts
        assert self._packed is not None
        held: list[bytes] = marshal.loads(self._packed)
        if not self._has_master_fields:
            return held
        parts = [b""] * (2 * len(held))
        parts[::2] = self.master_fields * len(self.sequences)
        parts[1::2] = held
        return parts

    def _reopen(self) -> None:
        self._parts = self._unpacked().copy()
        self._has_master_fields = False
        self._packed = None
        # Copy the arrays, because a copy of the stream may share them.
        self.milliseconds = self.milliseconds[:]
        self.sequences = self.sequences[:]
        if self._ends is None:
            self._open_width = self._width
        else:
            self._ends = self._ends.copy()

    def items(self, places: Iterable[int]) -> list[Item]:
        """Fields and values of the entries at the indices `places`. O(n)."""
        parts = self._unpacked()
        ends = self._ends
        if ends is None:
            width = self._width
            return [parts[width * place : width * (place + 1)] for place in places]
        return [parts[ends[place - 1] if place else 0 : ends[place]] for place in places]

    def entries(self) -> Iterator[tuple[StreamId, Item]]:
        """The entries that were not deleted, with their ids. O(n)."""
        places = self.live_places(0, len(self.sequences))
        return zip(map(self.id_at, places), self.items(places), strict=True)

    def id_at(self, place: int) -> StreamId:
        """The id of the entry at the index `place`."""
        return self.milliseconds[place], self.sequences[place]

    def place_of(self, entry_id: StreamId) -> int:
        """The position in this node of the first entry whose id is not below `entry_id`. O(log n)."""
        ms, seq = entry_id
        milliseconds = self.milliseconds
        low = bisect_left(milliseconds, ms)
        if seq and low < len(milliseconds) and milliseconds[low] == ms:
            return bisect_left(self.sequences, seq, low, bisect_right(milliseconds, ms, low))
        return low

    def place_after(self, entry_id: StreamId) -> int:
        """The position in this node of the first entry whose id is above `entry_id`. O(log n)."""
        ms, seq = entry_id
        milliseconds = self.milliseconds
        high = bisect_right(milliseconds, ms)
        if not high or milliseconds[high - 1] != ms or self.sequences[high - 1] <= seq:
            return high
        return bisect_right(self.sequences, seq, bisect_left(milliseconds, ms, 0, high), high)

    def ids(self, places: Sequence[int]) -> list[StreamId]:
        """The ids of the entries at the indices `places`. O(n)."""
        return list(map(self.id_at, places))

    def find(self, entry_id: StreamId) -> int:
        """The position of an entry in this node, or -1 if it does not exist or was deleted. O(log n)."""
        place = self.place_of(entry_id)
        if place == len(self.sequences) or self.id_at(place) != entry_id or self.tombstones >> place & 1:
            return -1
        return place

    def live_places(self, low: int, high: int) -> Sequence[int]:
        """The indices from `low` up to, not including, `high` whose entries were not deleted."""
        deleted = self.tombstones
        if not deleted:
            return range(low, high)
        return [place for place in range(low, high) if not deleted >> place & 1]

    def is_in_order(self, last_id: StreamId) -> bool:
        """Whether the ids ascend from `master_id` to at most `last_id`. O(n)."""
        ids = list(zip(self.milliseconds, self.sequences, strict=True))
        return not ids or (
            self.master_id <= ids[0] and ids[-1] <= last_id and all(map(lt, ids, islice(ids, 1, None)))
        )

    def without_tombstones(self) -> StreamNode:
        """A new node with only the entries that were not deleted. It may be empty. O(n)."""
        return StreamNode.of(self.master_id, self.master_fields, self.entries())

    def delete(self, low: int, high: int) -> None:
        """Mark the entries at the indices from `low` up to, not including, `high` as deleted."""
        self.tombstones |= (1 << high) - (1 << low)

    def delete_first(self, count: int) -> None:
        """Mark the first `count` entries as deleted, not counting those that already are."""
        deleted = self.tombstones
        if count == 1:
            self.tombstones = deleted | (deleted + 1)
        else:
            self.delete(0, self.live_places(0, len(self.sequences))[count - 1] + 1)

    def reply(self, places: Sequence[int]) -> bytes:
        """The entries at the indices `places`, encoded for a reply one after the other. O(n)."""
        return b"".join(map(entry_reply, self.ids(places), self.items(places)))

    def copy(self) -> StreamNode:
        """An independent copy of the node. O(1) for a packed node, else O(n)."""
        made = StreamNode(self.master_id, self.master_fields)
        for name in ("_ends", "_exact_bytes", "_has_master_fields", "_measured", "_most_bytes", "_packed"):
            setattr(made, name, getattr(self, name))
        made.tombstones = self.tombstones
        made.milliseconds = self.milliseconds
        made.sequences = self.sequences
        made._parts = None
        made._open_width = -1
        if self._packed is None:
            made._parts = self._parts
            made._reopen()
        return made

    def _check(self) -> None:
        """Assert that the node is in a valid state. O(n)."""
        count = len(self.sequences)
        assert 0 < count == len(self.milliseconds) == len(self.items(range(count)))
        assert 0 <= self.tombstones < 1 << count
        assert self.master_id <= self.id_at(0)
        assert self._measured <= count
        assert self.size_bytes <= self._most_bytes


def signed_64(difference: int) -> int:
    """The difference of two unsigned 64-bit numbers as Redis stores it: a signed one that wraps around."""
    difference &= HIGHEST
    return difference - (1 << 64) if difference >> 63 else difference


def _most_string_bytes(count: int, text_bytes: int) -> int:
    """The most bytes that `count` strings can take in a listpack, if they have `text_bytes` bytes in all."""
    return text_bytes + (text_bytes >> 3) + 2 * count
