"""Finds all keys of a slot, including those that a node does not report.

Redis 8.4 and later report no keys in a slot that the node neither owns nor imports. Such a node imports the
slot for the length of one transaction, which no client can notice, or of one write if it refuses
transactions. Only if the slot is open there anyway, the mark stays until the repair.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

from pyredis_cluster.admin.holdings import Holding
from pyredis_cluster.admin.link import Reply, Word
from pyredis_cluster.admin.live import LiveCluster, info_field, keys_by_database, text_of
from pyredis_cluster.admin.topology import Node
from pyredis_cluster.admin.transactions import Requests, Transactions

_HIDES_KEYS_SINCE = [8, 4]
_MANY_SLOTS = 1000
_ALL_KEYS = 2**31 - 1


class Census:
    """Counts the keys of slots on all primaries. Each method raises ReplyError and UnreachableError.

    With `only_reads`, it sends no SETSLOT, and so misses the keys that a node does not report.
    """

    def __init__(self, cluster: LiveCluster, *, only_reads: bool = False) -> None:
        self._only_reads = only_reads
        self._cluster = cluster
        self._transactions = Transactions(cluster)
        self._versions: dict[Node, list[int]] = {}
        self._counted_ahead: dict[Node, dict[int, int]] = {}

    def count_ahead(self, slots: Sequence[int]) -> None:
        """Count the unreported keys of many slots at once, for the next look at each slot.

        A node saves its configuration after each write with SETSLOT, so this is faster than slot by slot.
        The counts stay valid, because no client can add a key to a slot that is closed on a non-owner.
        """
        for node in self._cluster.primaries:
            closed = [slot for slot in slots if slot not in node.migrating and self._must_import(node, slot)]
            self._counted_ahead[node] = self._count_unreported(node, closed)

    def holdings(self, slots: Sequence[int]) -> dict[int, list[Holding]]:
        """Return the state and key count of each slot on every primary."""
        return self._add_unreported(self._cluster.holdings(slots))

    def examine(self, slot: int) -> list[Holding]:
        """Like `holdings` for one slot, but read its state on each primary again. Raises AdminError."""
        return self._add_unreported({slot: self._cluster.examine(slot)})[slot]

    def _add_unreported(self, found: dict[int, list[Holding]]) -> dict[int, list[Holding]]:
        slots = list(found)
        for index, node in enumerate(self._cluster.primaries):
            unreported = [slot for slot in slots if self._must_import(node, slot)]
            counts = self._counted_ahead.get(node, {})
            counts |= self._count_unreported(node, [slot for slot in unreported if slot not in counts])
            for slot in unreported:
                found[slot][index] = replace(found[slot][index], key_count=counts[slot])
            for slot in slots:
                counts.pop(slot, None)
        return found

    def count_duplicates(self, holdings: Sequence[Holding]) -> int:
        """Return how many keys of a slot exist on several nodes. O(keys) if several nodes have keys."""
        holders = [held for held in holdings if held.key_count]
        if len(holders) <= 1:
            return 0
        copies: Counter[tuple[int, bytes]] = Counter()
        # Ask the owner last: a client may delete a key there, and then create it on the target of the move.
        for held in sorted(holders, key=lambda held: held.owns):
            for database in self._cluster.databases(held.node):
                copies.update((database, key) for key in self._list_keys(held.node, held.slot, database))
        return sum(count > 1 for count in copies.values())

    def _count_unreported(self, node: Node, slots: Sequence[int]) -> dict[int, int]:
        if len(slots) > _MANY_SLOTS and self._reports_all_keys(node):
            return dict.fromkeys(slots, 0)
        requests = {slot: ("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots}
        replies = self._ask_while_importing(node, requests)
        return {slot: count if isinstance(count, int) else 0 for slot, count in replies.items()}

    def _list_keys(self, node: Node, slot: int, database: int) -> list[bytes]:
        request = ("CLUSTER", "GETKEYSINSLOT", slot, _ALL_KEYS)
        if self._must_import(node, slot):
            reply = self._ask_while_importing(node, {slot: request})[slot]
        else:
            reply = self._cluster.call_in(node, database, *request)
        return [key for key in reply if isinstance(key, bytes)] if isinstance(reply, list) else []

    def _must_import(self, node: Node, slot: int) -> bool:
        if self._only_reads or slot in node.slots or slot in node.importing:
            return False
        if node not in self._versions:
            version = info_field(text_of(self._cluster.call(node, "INFO", "server")), "redis_version")
            self._versions[node] = [int(part) for part in version.split(".") if part.isdecimal()]
        return self._versions[node] >= _HIDES_KEYS_SINCE

    def _reports_all_keys(self, node: Node) -> bool:
        """Whether the keys in the node's own slots add up to the total in INFO, which hides none."""
        if not self._transactions.are_allowed(node):
            # Keys that clients add during the count could make up for the hidden ones.
            return False
        counting = [("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in node.slots]
        info, *counts = self._transactions.run(node, [[("INFO", "keyspace"), *counting]])[0]
        total = sum(keys_by_database(text_of(info)).values())
        return sum(count for count in counts if isinstance(count, int)) == total

    def _ask_while_importing(self, node: Node, requests: Mapping[int, Sequence[Word]]) -> dict[int, Reply]:
        """Run one request for each slot while `node` imports that slot, and return the replies by slot."""
        groups: list[Requests] = []
        for slot, request in requests.items():
            group = [("CLUSTER", "SETSLOT", slot, "IMPORTING", node.node_id), request]
            # STABLE would also remove a migrating mark, which must stay until the slot is repaired.
            if slot not in node.migrating:
                group.append(("CLUSTER", "SETSLOT", slot, "STABLE"))
            groups.append(group)
        results = self._transactions.run(node, groups)
        return {slot: replies[1] for slot, replies in zip(requests, results, strict=True)}
