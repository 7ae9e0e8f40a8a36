"""Consumer groups of a stream."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.keyspace.types.order import Order, PlainOrder, has_outgrown, ordered
from pyredis_cluster.keyspace.types.sizes import ElementTally, string_bytes
from pyredis_cluster.keyspace.types.stream_id import MIN_ID, StreamId

_READ_AHEAD = 64
"""How many ids `PendingEntries.items` copies at a time."""

_GROUP_BYTES = 136
"""A group with its two empty radix trees, and its place in the tree of groups."""
_CONSUMER_BYTES = 96
"""A consumer with its empty radix tree, and its place in the tree of consumers."""
_PENDING_BYTES = 96
"""A pending entry with its places in the radix trees of the group and of the consumer.

Redis needs less for ids that share their milliseconds, and more for those that do not.
"""


class PendingEntry:
    """An entry that was delivered to `consumer` and not acknowledged. Only its group changes the time."""

    __slots__ = ("consumer", "delivery_count", "delivery_time_ms")

    def __init__(self, consumer: StreamConsumer, delivery_time_ms: int, delivery_count: int) -> None:
        self.consumer = consumer
        self.delivery_time_ms = delivery_time_ms
        self.delivery_count = delivery_count


class PendingEntries:
    """Pending entries by id, read in ascending order of the ids. Changes take O(log n)."""

    __slots__ = ("_entries", "_order")

    def __init__(self) -> None:
        self._entries: dict[StreamId, PendingEntry] = {}
        self._order: Order[StreamId] = PlainOrder()

    def __len__(self) -> int:
        """The number of pending entries. O(1)."""
        return len(self._entries)

    def __contains__(self, entry_id: StreamId) -> bool:
        """Whether the entry is pending. O(1)."""
        return entry_id in self._entries

    def __iter__(self) -> Iterator[StreamId]:
        """Iterate over the ids of the pending entries, in ascending order."""
        return iter(self._order)

    def __getitem__(self, entry_id: StreamId) -> PendingEntry:
        """The pending entry with that id. O(1). Raises KeyError."""
        return self._entries[entry_id]

    def get(self, entry_id: StreamId) -> PendingEntry | None:
        """The pending entry with that id, or None. O(1)."""
        return self._entries.get(entry_id)

    def add(self, entries: dict[StreamId, PendingEntry]) -> None:
        """Add one or more entries whose ids are not pending yet, and are in ascending order."""
        self._entries.update(entries)
        order = self._order
        order.update([*entries])
        if has_outgrown(order):
            self._order = ordered(order)

    def pop(self, entry_id: StreamId) -> PendingEntry | None:
        """Remove the pending entry with that id. Returns it, or None if there is none."""
        entry = self._entries.pop(entry_id, None)
        if entry is not None:
            self._order.remove(entry_id)
        return entry

    def items(self, start: StreamId = MIN_ID) -> Iterator[tuple[StreamId, PendingEntry]]:
        """The pending entries from the id `start` on, each with its id, in ascending order.

        Entries may be removed during the iteration. Finding the first one takes O(log n).
        """
        order = self._order
        while (place := order.bisect_left(start)) < len(order):
            ids = order[place : place + _READ_AHEAD]
            yield from ((each, self._entries[each]) for each in ids if each in self._entries)
            start = ids[-1][0], ids[-1][1] + 1

    def values(self) -> Iterator[PendingEntry]:
        """The pending entries, in ascending order of their ids."""
        return map(self._entries.__getitem__, self._order)

    def bounds(self) -> tuple[StreamId, StreamId] | None:
        """The lowest and the highest pending id, or None if nothing is pending."""
        return (self._order[0], self._order[-1]) if self._entries else None


class StreamConsumer:
    """A consumer of a group. All times are Unix times in milliseconds.

    `seen_ms` is when it last sent a command, `active_ms` when it last got an entry (None: never). `pending`
    contains the entries that were delivered to it; they are the same objects as in its group.
    """

    __slots__ = ("active_ms", "name", "pending", "seen_ms")

    def __init__(self, name: bytes, seen_ms: int, active_ms: int | None = None) -> None:
        self.name = name
        self.seen_ms = seen_ms
        self.active_ms = active_ms
        self.pending = PendingEntries()


class StreamGroup:
    """A consumer group.

    `last_id` is the id of the last entry that was delivered. `entries_read` is the number of entries ever
    added to the stream up to and including that entry, or None if the number is unknown.
    """

    __slots__ = ("_by_time", "consumers", "entries_read", "last_id", "nobody", "pending", "released", "tally")

    def __init__(self, last_id: StreamId, entries_read: int | None) -> None:
        self.last_id = last_id
        self.entries_read = entries_read
        self.pending = PendingEntries()
        self.consumers: dict[bytes, StreamConsumer] = {}
        self.released: dict[StreamId, None] = {}
        """The pending entries that XNACK gave back, in that order. Their delivery time is 0."""
        self.nobody = StreamConsumer(b"", 0)
        """The owner of the released entries. It is not one of `consumers`."""
        self._by_time: Order[tuple[int, StreamId]] | None = None
        self.tally: ElementTally[int] | None = None
        """The tally of the stream, to which the group reports the sizes of its parts."""

    def counted_bytes(self, name: bytes) -> int:
        """The bytes that Redis would allocate for this group, if it has that name. O(consumers)."""
        consumers = sum(map(_consumer_bytes, self.consumers))
        return _GROUP_BYTES + len(name) + consumers + _PENDING_BYTES * len(self.pending)

    def add_consumer(self, consumer: StreamConsumer) -> None:
        """Add a consumer that has a new name and no pending entries."""
        self.consumers[consumer.name] = consumer
        if self.tally is not None:
            self.tally.add(_consumer_bytes(consumer.name))

    def sorted_consumers(self) -> list[StreamConsumer]:
        """The consumers in the order of their names, in which Redis lists them."""
        return [consumer for _, consumer in sorted(self.consumers.items())]

    def by_time(self) -> Order[tuple[int, StreamId]]:
        """The delivery time and id of each pending entry. The first call sorts them, later ones take O(1)."""
        if self._by_time is None:
            self._by_time = ordered((entry.delivery_time_ms, each) for each, entry in self.pending.items())
        elif has_outgrown(self._by_time):
            self._by_time = ordered(self._by_time)
        return self._by_time

    def add(self, entry_id: StreamId, entry: PendingEntry) -> None:
        """Make an entry pending in this group and for its consumer. Its id must not be pending yet."""
        self._add({entry_id: entry}, entry.consumer)

    def _add(self, entries: dict[StreamId, PendingEntry], consumer: StreamConsumer) -> None:
        self.pending.add(entries)
        consumer.pending.add(entries)
        if self.tally is not None:
            self.tally.add(_PENDING_BYTES * len(entries))
        if self._by_time is not None:
            self.by_time().update([(entry.delivery_time_ms, each) for each, entry in entries.items()])

    def deliver(self, ids: list[StreamId], consumer: StreamConsumer, now_ms: int) -> None:
        """Make the entries `ids` pending for `consumer` as newly delivered, even if they were pending before.

        `ids` must be in ascending order, and not empty.
        """
        bounds = self.pending.bounds()
        if bounds is not None and ids[0] <= bounds[1]:
            for entry_id in ids:
                self.forget(entry_id)
        self._add({entry_id: PendingEntry(consumer, now_ms, 1) for entry_id in ids}, consumer)

    def assign(self, entry_id: StreamId, entry: PendingEntry, consumer: StreamConsumer, time_ms: int) -> None:
        """Record that a pending entry was delivered again, to `consumer` at `time_ms`."""
        if consumer is not entry.consumer:
            entry.consumer.pending.pop(entry_id)
            self.released.pop(entry_id, None)
            consumer.pending.add({entry_id: entry})
            entry.consumer = consumer
        if self._by_time is not None:
            self._by_time.remove((entry.delivery_time_ms, entry_id))
            self._by_time.add((time_ms, entry_id))
        entry.delivery_time_ms = time_ms

    def release(self, entry_id: StreamId, delivery_count: int) -> None:
        """Make an entry pending without a consumer, as the last of the released ones."""
        self.forget(entry_id)
        self.add(entry_id, PendingEntry(self.nobody, 0, delivery_count))
        self.released[entry_id] = None

    def forget(self, entry_id: StreamId) -> bool:
        """Remove a pending entry that was acknowledged or deleted. Returns whether it was pending."""
        entry = self.pending.pop(entry_id)
        if entry is None:
            return False
        entry.consumer.pending.pop(entry_id)
        if self.tally is not None:
            self.tally.remove(_PENDING_BYTES)
        if entry.consumer is self.nobody:
            del self.released[entry_id]
        if self._by_time is not None:
            self._by_time.remove((entry.delivery_time_ms, entry_id))
        return True

    def remove_consumer(self, consumer: StreamConsumer) -> int:
        """Remove a consumer with its pending entries. Returns how many entries were pending."""
        del self.consumers[consumer.name]
        if self.tally is not None:
            self.tally.remove(_consumer_bytes(consumer.name))
        return sum(map(self.forget, list(consumer.pending)))

    def copy(self) -> StreamGroup:
        """An independent copy of the group. O(pending entries)."""
        made = StreamGroup(self.last_id, self.entries_read)
        for name, consumer in self.consumers.items():
            made.consumers[name] = StreamConsumer(name, consumer.seen_ms, consumer.active_ms)
        for entry_id, entry in self.pending.items():
            owner = made.nobody if entry_id in self.released else made.consumers[entry.consumer.name]
            made.add(entry_id, PendingEntry(owner, entry.delivery_time_ms, entry.delivery_count))
        made.released = dict(self.released)
        return made


def _consumer_bytes(name: bytes) -> int:
    """Redis has the name twice: in the consumer, and in the group's radix tree."""
    return _CONSUMER_BYTES + string_bytes(name) + len(name)
