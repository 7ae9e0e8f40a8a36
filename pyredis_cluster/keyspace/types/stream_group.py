"""Consumer groups of a stream."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator

from pyredis_cluster.keyspace.types.stream_id import MIN_ID, StreamId

_FEW_TO_SORT = 1000
"""If a consumer has at most this many pending entries, they are simply sorted on each read."""
_FEW_REMOVED = 64
"""`PendingEntries` rebuilds its list of ids when the removed ones outnumber the others by more than this."""


class PendingEntry:
    """An entry that was delivered to `consumer` and not acknowledged."""

    __slots__ = ("consumer", "delivery_count", "delivery_time_ms")

    def __init__(self, consumer: StreamConsumer, delivery_time_ms: int, delivery_count: int) -> None:
        self.consumer = consumer
        self.delivery_time_ms = delivery_time_ms
        self.delivery_count = delivery_count


class PendingEntries:
    """Pending entries by id, read in ascending order of the ids.

    Consumers get entries and acknowledge them mostly in that order, so adding at the end and removing at the
    start are O(1). Elsewhere an id is inserted in O(n), which moves eight bytes for each id after it.
    """

    __slots__ = ("_entries", "_first", "_order")

    def __init__(self) -> None:
        self._entries: dict[StreamId, PendingEntry] = {}
        self._order: list[StreamId] = []
        """The ids in ascending order. Some of them may already have been removed from `_entries`."""
        self._first = 0
        """Index in `_order` of the lowest id that is still pending."""

    def __len__(self) -> int:
        """The number of pending entries. O(1)."""
        return len(self._entries)

    def __contains__(self, entry_id: StreamId) -> bool:
        """Whether the entry is pending. O(1)."""
        return entry_id in self._entries

    def __iter__(self) -> Iterator[StreamId]:
        """Iterate over the ids of the pending entries, in ascending order."""
        return iter(self.ids())

    def ids(self) -> list[StreamId]:
        """The ids of the pending entries, in ascending order. O(n)."""
        entries = self._entries
        return [entry_id for entry_id in self._order[self._first :] if entry_id in entries]

    def get(self, entry_id: StreamId) -> PendingEntry | None:
        """The pending entry with that id, or None. O(1)."""
        return self._entries.get(entry_id)

    def add(self, entry_id: StreamId, entry: PendingEntry) -> None:
        """Add an entry whose id is not pending yet."""
        order = self._order
        if not order or entry_id > order[-1]:
            order.append(entry_id)
        else:
            place = bisect_left(order, entry_id, self._first)
            # A removed id may stay in `order` for a while. If this one is still there, do not insert it
            # again.
            if order[place] != entry_id:
                order.insert(place, entry_id)
        self._entries[entry_id] = entry

    def extend(self, ids: list[StreamId], entries: dict[StreamId, PendingEntry]) -> bool:
        """Add many entries at once, if all their ids are above those that are already pending.

        `ids` are the ids of `entries`, in ascending order. Returns whether the entries were added.
        """
        order = self._order
        if order and ids[0] <= order[-1]:
            return False
        order += ids
        self._entries.update(entries)
        return True

    def pop(self, entry_id: StreamId) -> PendingEntry | None:
        """Remove the pending entry with that id. Returns it, or None if there is none."""
        entries = self._entries
        entry = entries.pop(entry_id, None)
        if entry is None:
            return None
        order = self._order
        if not entries:
            # Replace the list instead of emptying it, because `items` may still be reading it.
            self._order = []
            self._first = 0
            return entry
        first = self._first
        if order[first] == entry_id:
            first += 1
            # Skip the next ids if their entries were removed earlier.
            while order[first] not in entries:
                first += 1
            self._first = first
        if len(order) > 2 * len(entries) + _FEW_REMOVED:
            self._order = [each for each in order[first:] if each in entries]
            self._first = 0
        return entry

    def items(self, start: StreamId | None = None) -> Iterator[tuple[StreamId, PendingEntry]]:
        """The pending entries from the id `start` on, each with its id, in ascending order.

        Entries may be removed during the iteration. Finding the first one takes O(log n).
        """
        order = self._order
        entries = self._entries
        first = self._first if start is None else bisect_left(order, start, self._first)
        for place in range(first, len(order)):
            entry_id = order[place]
            entry = entries.get(entry_id)
            if entry is not None:
                yield entry_id, entry

    def values(self) -> Iterator[PendingEntry]:
        """The pending entries, in ascending order of their ids."""
        return (entry for _, entry in self.items())

    def bounds(self) -> tuple[StreamId, StreamId] | None:
        """The lowest and the highest pending id, or None if nothing is pending."""
        if not self._entries:
            return None
        order = self._order
        last = len(order) - 1
        while order[last] not in self._entries:
            last -= 1
        # Drop the removed ids at the end, so that the next call need not skip them again.
        del order[last + 1 :]
        return order[self._first], order[last]


class StreamConsumer:
    """A consumer of a group. All times are Unix times in milliseconds.

    `seen_ms` is when it last sent a command, `active_ms` when it last got an entry (None: never). `pending`
    contains the entries that were delivered to it, in no order; they are the same objects as in its group.
    `StreamGroup.pending_of` sorts them.
    """

    __slots__ = ("active_ms", "name", "pending", "seen_ms")

    def __init__(self, name: bytes, seen_ms: int, active_ms: int | None = None) -> None:
        self.name = name
        self.seen_ms = seen_ms
        self.active_ms = active_ms
        self.pending: dict[StreamId, PendingEntry] = {}


class StreamGroup:
    """A consumer group.

    `last_id` is the id of the last entry that was delivered. `entries_read` is the number of entries ever
    added to the stream up to and including that entry, or None if the number is unknown.
    """

    __slots__ = ("consumers", "entries_read", "last_id", "pending")

    def __init__(self, last_id: StreamId, entries_read: int | None) -> None:
        self.last_id = last_id
        self.entries_read = entries_read
        self.pending = PendingEntries()
        self.consumers: dict[bytes, StreamConsumer] = {}

    def sorted_consumers(self) -> list[StreamConsumer]:
        """The consumers in the order of their names, in which Redis lists them."""
        return [consumer for _, consumer in sorted(self.consumers.items())]

    def pending_of(
        self, consumer: StreamConsumer, start: StreamId = MIN_ID
    ) -> Iterator[tuple[StreamId, PendingEntry]]:
        """The ids and entries that are pending for `consumer`, in ascending order, from `start` on.

        If k of the group's n pending entries belong to the consumer, finding the first one takes O(k log k)
        for a small k, else about O(n / k).
        """
        pending = consumer.pending
        if len(pending) <= _FEW_TO_SORT:
            return ((entry_id, pending[entry_id]) for entry_id in sorted(pending) if entry_id >= start)
        return (
            (entry_id, entry) for entry_id, entry in self.pending.items(start) if entry.consumer is consumer
        )

    def add(self, entry_id: StreamId, entry: PendingEntry) -> None:
        """Make an entry pending in this group and for its consumer. Its id must not be pending yet."""
        self.pending.add(entry_id, entry)
        entry.consumer.pending[entry_id] = entry

    def deliver(self, ids: list[StreamId], consumer: StreamConsumer, now_ms: int) -> None:
        """Make the entries `ids` pending for `consumer` as newly delivered, even if they were pending before.

        `ids` must be in ascending order.
        """
        if len(ids) == 1:
            entry_id = ids[0]
            if entry_id in self.pending:
                self.forget(entry_id)
            entry = consumer.pending[entry_id] = PendingEntry(consumer, now_ms, 1)
            self.pending.add(entry_id, entry)
            return
        delivered = {entry_id: PendingEntry(consumer, now_ms, 1) for entry_id in ids}
        if not self.pending.extend(ids, delivered):
            for entry_id, entry in delivered.items():
                self.forget(entry_id)
                self.pending.add(entry_id, entry)
        consumer.pending.update(delivered)

    def assign(self, entry_id: StreamId, entry: PendingEntry, consumer: StreamConsumer) -> None:
        """Make `consumer` the owner of a pending entry."""
        del entry.consumer.pending[entry_id]
        consumer.pending[entry_id] = entry
        entry.consumer = consumer

    def forget(self, entry_id: StreamId) -> bool:
        """Remove a pending entry that was acknowledged or deleted. Returns whether it was pending."""
        entry = self.pending.pop(entry_id)
        if entry is None:
            return False
        del entry.consumer.pending[entry_id]
        return True

    def remove_consumer(self, consumer: StreamConsumer) -> int:
        """Remove a consumer with its pending entries. Returns how many entries were pending."""
        for entry_id in consumer.pending:
            self.pending.pop(entry_id)
        del self.consumers[consumer.name]
        return len(consumer.pending)

    def copy(self) -> StreamGroup:
        """An independent copy of the group. O(pending entries)."""
        made = StreamGroup(self.last_id, self.entries_read)
        for name, consumer in self.consumers.items():
            made.consumers[name] = StreamConsumer(name, consumer.seen_ms, consumer.active_ms)
        for entry_id, entry in self.pending.items():
            owner = made.consumers[entry.consumer.name]
            made.add(entry_id, PendingEntry(owner, entry.delivery_time_ms, entry.delivery_count))
        return made
