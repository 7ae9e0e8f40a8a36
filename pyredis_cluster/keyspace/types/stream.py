"""Streams."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, pairwise
from operator import attrgetter
from typing import TYPE_CHECKING, Self

from pyredis_cluster.keyspace.types.radix_tree import radix_tree_bytes, radix_tree_nodes
from pyredis_cluster.keyspace.types.sizes import OBJECT_BYTES, ElementTally, allocated_bytes
from pyredis_cluster.keyspace.types.stream_group import PendingEntry as PendingEntry
from pyredis_cluster.keyspace.types.stream_group import StreamConsumer as StreamConsumer
from pyredis_cluster.keyspace.types.stream_group import StreamGroup as StreamGroup
from pyredis_cluster.keyspace.types.stream_id import MAX_ID, MIN_ID, StreamId, next_id
from pyredis_cluster.keyspace.types.stream_node import Item
from pyredis_cluster.keyspace.types.stream_node import StreamNode as StreamNode
from pyredis_cluster.keyspace.types.stream_replies import entry_reply
from pyredis_cluster.keyspace.types.value import Container

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.limits import EncodingLimits
    from pyredis_cluster.keyspace.types.stream_producers import Producers

_STREAM_BYTES = 80
_GROUP_BYTES = 40
_CONSUMER_BYTES = 32
_PENDING_BYTES = 24
_ROOM_BYTES = 4096
_RADIX_ENTRY_BYTES = 48
"""What the radix tree of a stream allocates for each listpack."""

_master_id = attrgetter("master_id")

Span = tuple[StreamNode, Sequence[int]]
"""A node, and the indexes of some entries in it."""

FrozenNode = tuple[StreamNode, int, int]
"""A stream node, with its entry count and its bitmap of deleted entries at the time of a snapshot."""


class Stream(Container[int]):
    """A stream: entries in ascending order of their ids, divided among `nodes`.

    `length` counts the entries. `last_id` is the greatest id there ever was, `first_id` that of the first
    entry (0-0 if there is none), `max_deleted_id` the greatest one that XDEL removed;
    `entries_added` counts all entries ever added.

    `tally` adds up the sizes of the groups, the producers, and all nodes but the last, which still grows.
    """

    __slots__ = (
        "_last_place",
        "_radix_nodes",
        "entries_added",
        "first_id",
        "groups",
        "last_id",
        "length",
        "max_deleted_id",
        "nodes",
        "producers",
    )

    type_name = b"stream"
    may_change_while_encoded = True

    def __init__(self, producers: Producers | None = None) -> None:
        self.lru = 0
        self.tally = None
        self.nodes: list[StreamNode] = []
        self.length = 0
        self.last_id = MIN_ID
        self.first_id = MIN_ID
        self.max_deleted_id = MIN_ID
        self.entries_added = 0
        self.groups: dict[bytes, StreamGroup] = {}
        self.producers = producers
        """The deduplication state for XADD IDMP; None if the emulated version lacks that option."""
        self._last_place = 0
        """Index in `nodes` of the node that the last search found.

        The next search often finds the same one.
        """
        self._radix_nodes = 0
        """The value of `radix_nodes`; 0 if it must be computed again."""

    def __len__(self) -> int:
        """The number of entries in the stream, which may be 0. O(1)."""
        return self.length

    def __iter__(self) -> Iterator[tuple[StreamId, Item]]:
        """Iterate over the entries: each has its id, and a sequence of field, value, field, value, …"""
        for node in self.nodes:
            yield from node.entries()

    def encoding(self) -> bytes:
        """The name of the encoding, which is always `stream`."""
        return b"stream"

    def allocations(self) -> int:
        """The number of nodes."""
        return len(self.nodes)

    def sorted_groups(self) -> list[tuple[bytes, StreamGroup]]:
        """The (name, consumer group) pairs, sorted by name as Redis lists them."""
        return sorted(self.groups.items())

    def add_group(self, name: bytes, group: StreamGroup) -> None:
        """Add a consumer group that has a new name."""
        self.groups[name] = group
        if self.tally is not None:
            group.tally = self.tally
            self.tally.add(group.counted_bytes(name))

    def remove_group(self, name: bytes) -> bool:
        """Remove a consumer group. Returns whether it existed."""
        group = self.groups.pop(name, None)
        if group is None:
            return False
        if self.tally is not None:
            self.tally.remove(group.counted_bytes(name))
        return True

    def append(self, entry_id: StreamId, item: Item, limits: EncodingLimits) -> None:
        """Add an entry, whose id must be greater than `last_id`. O(fields), amortized."""
        nodes = self.nodes
        if not nodes or not nodes[-1].append(entry_id, item, limits):
            self._add_node(entry_id, tuple(item[::2]))
            nodes[-1].append(entry_id, item, limits)
        if not self.length:
            self.first_id = entry_id
        self.length += 1
        self.entries_added += 1
        self.last_id = entry_id

    def set_last_id(self, last_id: StreamId) -> None:
        """Change `last_id`, which the ids of new entries must exceed.

        No existing entry may have a greater id.
        """
        self.last_id = last_id
        nodes = self.nodes
        if nodes and not nodes[-1].is_in_order(last_id):
            # Some entries that are marked as deleted have ids above `last_id`. New entries may get the same
            # ids, so remove the deleted ones completely.
            node = nodes[-1].without_tombstones()
            self._remove_node(len(nodes) - 1)
            if len(node):
                self._push_node(node)
                self.length += len(node)

    def _add_node(self, master_id: StreamId, master_fields: tuple[bytes, ...]) -> None:
        nodes = self.nodes
        if nodes:
            if nodes[-1].master_fields == master_fields:
                master_fields = nodes[-1].master_fields
            # Pack the second-to-last node to save memory, since its entries are rarely read now. The last
            # node has only just become full, and its entries may still be read often.
            if len(nodes) > 1:
                nodes[-2].pack()
        self._push_node(StreamNode(master_id, master_fields))

    def _push_node(self, node: StreamNode) -> None:
        if self.tally is not None and self.nodes:
            self.tally.add(_node_bytes(self.nodes[-1]))
        self.nodes.append(node)
        self._radix_nodes = 0

    def _remove_node(self, place: int) -> None:
        node = self.nodes.pop(place)
        if self.tally is not None and self.nodes:
            # The last node is not in the tally. If it was removed, the one before it leaves the tally.
            self.tally.remove(_node_bytes(node if place < len(self.nodes) else self.nodes[-1]))
        self.length -= node.live_count
        self._radix_nodes = 0

    def _node_place(self, entry_id: StreamId) -> int:
        """Index of the node that contains an entry, or would contain it. O(log nodes)."""
        nodes = self.nodes
        last = len(nodes) - 1
        if nodes[last].master_id <= entry_id:
            return last
        # Most streams are read in order, so try the node that was found last.
        place = self._last_place
        if place < last and nodes[place].master_id <= entry_id < nodes[place + 1].master_id:
            return place
        self._last_place = place = max(bisect_right(nodes, entry_id, key=_master_id) - 1, 0)
        return place

    def _find(self, entry_id: StreamId) -> tuple[int, int]:
        """The index of an entry's node, and the entry's position there, which is -1 if it does not exist."""
        if not self.nodes:
            return 0, -1
        place = self._node_place(entry_id)
        return place, self.nodes[place].find(entry_id)

    def __contains__(self, entry_id: StreamId) -> bool:
        """Whether there is an entry with that id. O(log n)."""
        return self._find(entry_id)[1] >= 0

    def spans(self, start: StreamId = MIN_ID, end: StreamId = MAX_ID, count: int = 0) -> Iterator[Span]:
        """Find the entries from `start` to `end`, both included. O(log n) for the first one.

        Yields each node and the positions of the entries in it. At most `count` entries are found (0: all).
        """
        if not self.length or start > self.last_id:
            return
        nodes = self.nodes
        is_open = end >= self.last_id
        count = count or self.length
        for place in range(self._node_place(start), len(nodes)):
            node = nodes[place]
            low = 0 if start <= node.master_id else node.place_of(start)
            high = len(node) if is_open else node.place_of(next_id(end))
            places = node.live_places(low, high)[:count]
            if places:
                yield node, places
                count -= len(places)
            if not count or high < len(node):
                return

    def spans_after(self, entry_id: StreamId, count: int = 0) -> list[Span]:
        """Find at most `count` entries after `entry_id`, or all if `count` is 0. O(log n + nodes).

        Returns each node with the positions of the found entries in it.
        """
        if entry_id >= self.last_id or not self.length:
            return []
        node = self.nodes[self._node_place(entry_id)]
        if not node.tombstones:
            # Fast path for entries in one node, since consumers mostly read a few, or the newest ones.
            places = range(node.place_after(entry_id), len(node))[: count or None]
            if places and (len(places) == count or node is self.nodes[-1]):
                return [(node, places)]
        return list(self.spans(next_id(entry_id), count=count))

    def ids(self, spans: list[Span]) -> list[StreamId]:
        """The ids of the entries in `spans`, the result of a search such as `spans_after`. O(n)."""
        return [entry_id for node, places in spans for entry_id in node.ids(places)]

    def read_after(self, entry_id: StreamId, count: int = 0) -> tuple[list[StreamId], bytes]:
        """The ids of the entries after `entry_id`, and these entries encoded as an array for a reply.

        At most `count` entries are returned (0: all). `entry_id` must be below `last_id`.
        """
        ids: list[StreamId] = []
        items: list[Item] = []
        for node, places in self.spans_after(entry_id, count):
            ids += node.ids(places)
            items += node.items(places)
        return ids, b"*%d\r\n%b" % (len(ids), b"".join(map(entry_reply, ids, items)))

    def spans_backwards(
        self, start: StreamId = MIN_ID, end: StreamId = MAX_ID, count: int = 0
    ) -> Iterator[Span]:
        """Find the entries from `start` to `end`, both included, beginning with the last entry.

        Yields each node and the positions of the entries in it. At most `count` entries are found (0: all).
        """
        if not self.length:
            return
        nodes = self.nodes
        is_open = end >= self.last_id
        count = count or self.length
        for place in range(self._node_place(end), -1, -1):
            node = nodes[place]
            low = 0 if start <= node.master_id else node.place_of(start)
            high = len(node) if is_open else node.place_of(next_id(end))
            places = node.live_places(low, high)[::-1][:count]
            if places:
                yield node, places
                count -= len(places)
            if not count or low:
                return

    def reply(self, spans: Iterable[Span]) -> bytes:
        """Encode the entries in `spans`, the result of a search, as an array for a reply. O(n)."""
        count = 0
        found = []
        for node, places in spans:
            count += len(places)
            found.append(node.reply(places))
        return b"*%d\r\n%b" % (count, found[0] if len(found) == 1 else b"".join(found))

    def entry_reply(self, entry_id: StreamId) -> bytes | None:
        """One entry encoded for a reply, or None if there is no such entry. O(log n)."""
        node_place, place = self._find(entry_id)
        if place < 0:
            return None
        return self.nodes[node_place].reply((place,))

    def delete(self, entry_id: StreamId) -> bool:
        """Remove an entry, as XDEL does. Returns whether it existed. O(log n)."""
        node_place, place = self._find(entry_id)
        if place < 0:
            return False
        node = self.nodes[node_place]
        if node.live_count == 1:
            self._remove_node(node_place)
        else:
            node.delete(place, place + 1)
            self.length -= 1
        if entry_id > self.max_deleted_id:
            self.max_deleted_id = entry_id
        if entry_id == self.first_id:
            self._find_first_id()
        return True

    def trim_to_length(self, length: int, limit: int = 0, *, whole_nodes: bool = False) -> int:
        """Remove the oldest entries until `length` are left. Returns how many were removed. O(nodes removed).

        At most `limit` entries are removed (0: no limit). With `whole_nodes`, only whole nodes are
        removed, so that a few more entries may be left.
        """
        removed = 0
        while self.length > length:
            node = self.nodes[0]
            live = node.live_count
            if limit and removed + live > limit:
                break
            if self.length - live >= length:
                self._remove_node(0)
                removed += live
            elif whole_nodes:
                break
            else:
                surplus = self.length - length
                node.delete_first(surplus)
                self.length -= surplus
                removed += surplus
        if removed:
            self._find_first_id()
        return removed

    def trim_before(self, min_id: StreamId, limit: int = 0, *, whole_nodes: bool = False) -> int:
        """Remove the entries with ids below `min_id`. Returns how many were removed.

        At most `limit` entries are removed (0: no limit). With `whole_nodes`, only whole nodes are
        removed, so that some of the entries may be left.
        """
        removed = 0
        while self.nodes:
            node = self.nodes[0]
            live = node.live_count
            if limit and removed + live > limit:
                break
            if node.id_at(len(node) - 1) < min_id:
                self._remove_node(0)
                removed += live
                continue
            if not whole_nodes:
                node.delete(0, node.place_of(min_id))
                surplus = live - node.live_count
                self.length -= surplus
                removed += surplus
            break
        if removed:
            self._find_first_id()
        return removed

    def trim_in(self, node: StreamNode, places: list[int], *, keeps_node: bool) -> None:
        """Remove the entries at the indices `places` of `node`, without updating `max_deleted_id`.

        If none are left, the node is removed, too, unless `keeps_node` is set.
        """
        for place in places:
            node.delete(place, place + 1)
        self.length -= len(places)
        if not node.live_count and not keeps_node:
            self._remove_node(self._node_place(node.master_id))
        self._find_first_id()

    def _find_first_id(self) -> None:
        self.first_id = next((node.id_at(places[0]) for node, places in self.spans(count=1)), MIN_ID)

    def oldest_recorded_id(self) -> StreamId:
        """The first id that the first node has stored, even if the entry with that id was deleted.

        If there are no nodes, the highest possible id.
        """
        return self.nodes[0].id_at(0) if self.nodes else MAX_ID

    def newest_id(self) -> StreamId:
        """The id of the last entry, 0-0 if there is none. O(1) unless the last ones were deleted."""
        if self.length:
            node = self.nodes[-1]
            last = len(node) - 1
            if not node.tombstones >> last & 1:
                return node.id_at(last)
        return next((node.id_at(places[0]) for node, places in self.spans_backwards(count=1)), MIN_ID)

    def has_gap_from(self, start: StreamId) -> bool:
        """Whether XDEL may have removed an entry with the id `start` or a later one.

        If so, the entries that a group has read, or has yet to read, cannot be counted exactly.
        """
        return (
            bool(self.length)
            and self.max_deleted_id != MIN_ID
            and self.first_id <= self.max_deleted_id
            and start <= self.max_deleted_id
        )

    def entries_read_at(self, entry_id: StreamId) -> int | None:
        """How many entries were ever added to the stream up to `entry_id`; None if that cannot be known.

        Source: streamEstimateDistanceFromFirstEverEntry of Redis 7.2.
        """
        if not self.entries_added or (not self.length and entry_id <= self.last_id):
            return self.entries_added
        if entry_id >= self.last_id:
            return self.entries_added if entry_id == self.last_id else None
        if self.max_deleted_id == MIN_ID or self.max_deleted_id < self.first_id:
            if entry_id < self.first_id:
                return self.entries_added - self.length
            if entry_id == self.first_id:
                return self.entries_added - self.length + 1
        return None

    def count_as_read(self, group: StreamGroup, ids: list[StreamId]) -> None:
        """Update `entries_read` of `group`, which now reads the entries `ids`.

        All of them must come after the last entry that the group has read.
        """
        if group.entries_read is not None and (
            self.max_deleted_id == MIN_ID or not self.has_gap_from(ids[0])
        ):
            group.entries_read += len(ids)
            return
        for entry_id in ids:
            if group.entries_read is not None and not self.has_gap_from(entry_id):
                group.entries_read += 1
            elif self.entries_added:
                group.entries_read = self.entries_read_at(entry_id)

    def lag(self, group: StreamGroup) -> int | None:
        """How many entries `group` has yet to read, or None if that cannot be known."""
        if not self.entries_added:
            return 0
        entries_read = group.entries_read
        if entries_read is None or self.has_gap_from(group.last_id):
            entries_read = self.entries_read_at(group.last_id)
        return None if entries_read is None else self.entries_added - entries_read

    @property
    def radix_nodes(self) -> int:
        """Number of nodes of the radix tree in which Redis would store the listpacks.

        O(nodes) if listpacks were added or removed, else O(1).
        """
        if not self._radix_nodes:
            self._radix_nodes = radix_tree_nodes(map(_master_id, self.nodes))
        return self._radix_nodes

    def frozen_nodes(self) -> list[FrozenNode]:
        """The present state of the nodes, which later changes of the stream do not affect. O(nodes)."""
        return [(node, len(node), node.tombstones) for node in self.nodes]

    def copy(self) -> Self:
        """An independent copy of the stream and its consumer groups. O(nodes + pending entries)."""
        made = type(self)(self.producers and self.producers.copy())
        made.nodes = [node.copy() for node in self.nodes]
        made.length = self.length
        made.last_id = self.last_id
        made.first_id = self.first_id
        made.max_deleted_id = self.max_deleted_id
        made.entries_added = self.entries_added
        made.groups = {name: group.copy() for name, group in self.groups.items()}
        return made

    def memory_bytes(self, samples: int = 5) -> int:
        """Estimate of the bytes that Redis would use for the stream and its consumer groups.

        The average size of a listpack, a group and a consumer is taken from `samples` of them (0: all).
        """
        nodes = self.nodes
        used = OBJECT_BYTES + _STREAM_BYTES + radix_tree_bytes((node.master_id for node in nodes), len(nodes))
        if nodes:
            # Count at least `_ROOM_BYTES` for the last listpack, which Redis allocates with room for more
            # entries.
            used += max(allocated_bytes(nodes[-1].size_bytes), _ROOM_BYTES)
            used += _estimate((allocated_bytes(node.size_bytes) for node in nodes), len(nodes) - 1, samples)
        groups = self.groups.values()
        return used + _estimate((_group_bytes(group, samples) for group in groups), len(groups), samples)

    def counted_bytes(self) -> int:
        """The bytes that Redis would allocate for the stream and all its parts. Amortised O(1)."""
        tally = self.tally
        if tally is None:
            tally = ElementTally(int, self._part_sizes())
            self._share_tally(tally)
        last_node = max(_node_bytes(self.nodes[-1]), _ROOM_BYTES) if self.nodes else 0
        return OBJECT_BYTES + _STREAM_BYTES + tally.total + last_node

    def stop_counting(self) -> None:
        self._share_tally(None)

    def _part_sizes(self) -> Iterator[int]:
        yield from map(_node_bytes, self.nodes[:-1])
        for name, group in self.groups.items():
            yield group.counted_bytes(name)
        if self.producers is not None:
            yield self.producers.counted_bytes()

    def _share_tally(self, tally: ElementTally[int] | None) -> None:
        self.tally = tally
        for group in self.groups.values():
            group.tally = tally
        if self.producers is not None:
            self.producers.tally = tally

    def _check(self) -> None:
        """Assert that the stream is in a valid state. O(n)."""
        ids = [entry_id for entry_id, _ in self]
        assert self.length == len(ids) == sum(node.live_count for node in self.nodes)
        assert all(low < high for low, high in pairwise(ids))
        assert self.first_id == (ids[0] if ids else MIN_ID)
        assert not ids or ids[-1] == self.newest_id() <= self.last_id
        assert all(low.master_id < high.master_id for low, high in pairwise(self.nodes))
        for node in self.nodes:
            node._check()
        for group in self.groups.values():
            owners = (*group.consumers.values(), group.nobody)
            assert sorted(group.released) == list(group.nobody.pending)
            owned = [each for consumer in owners for each in consumer.pending.items()]
            assert sorted(owned, key=lambda each: each[0]) == list(group.pending.items())
            for name, consumer in group.consumers.items():
                assert consumer.name == name
                assert all(entry.consumer is consumer for entry in consumer.pending.values())


def _node_bytes(node: StreamNode) -> int:
    return _RADIX_ENTRY_BYTES + node.counted_bytes()


def _estimate(sizes: Iterable[int], count: int, samples: int) -> int:
    """The sum of the first `count` sizes, estimated from `samples` of them (0: all)."""
    taken = min(samples or count, count)
    return sum(islice(sizes, taken)) * count // max(taken, 1)


def _group_bytes(group: StreamGroup, samples: int) -> int:
    pending = len(group.pending)
    consumers = (
        _CONSUMER_BYTES + len(name) + radix_tree_bytes(consumer.pending, len(consumer.pending))
        for name, consumer in group.consumers.items()
    )
    used = _GROUP_BYTES + _PENDING_BYTES * pending + radix_tree_bytes(group.pending, pending)
    return used + _estimate(consumers, len(group.consumers), samples)
