"""Counts keys and requests by slot, to find a hot slot: one that has most of them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.cluster_check.findings import Finding, slots_by_key
from pyredis_cluster.finders.cluster_check.rules import HOT_SLOT
from pyredis_cluster.protocol.slots import key_slot

_MIN_KEYS: Final = 20
_MIN_REQUESTS: Final = 100
"""A slot needs at least this many keys or requests to count as hot. Smaller numbers prove nothing."""
_MAX_KEYS: Final = 100_000
"""The largest number of different keys to remember."""
_MAX_EXAMPLE_KEYS: Final = 3
_ALLOWED_SLOT: Final = -1
"""A dummy slot for the keys that the allow list covers. They count in the totals, but are not reported."""

Counts = tuple[dict[int, int], dict[bytes, int]]
"""The number of requests for each slot, and the slot of each key."""


class SlotDistribution:
    """Records how keys and requests are spread over the slots, and reports a slot that has most of them."""

    def __init__(self) -> None:
        self._requests: Counter[int] = Counter()
        self._slots: dict[bytes, int] = {}

    def count(self, keys: list[bytes], requests: int, *, is_allowed: bool) -> None:
        """Record the slots of `keys`, and add `requests` to the request count of the first key's slot.

        With `is_allowed`, they count only in the totals, and cannot make a slot hot.
        """
        slot_of = self._slots
        for key in keys:
            if key not in slot_of and len(slot_of) < _MAX_KEYS:
                slot_of[key] = _ALLOWED_SLOT if is_allowed else key_slot(key)
        slot = _ALLOWED_SLOT if is_allowed else key_slot(keys[0])
        self._requests[slot] += requests

    @property
    def counts(self) -> Counts:
        """All counts as built-in types, for `merge` in another process."""
        return dict(self._requests), dict(self._slots)

    def merge(self, counts: Counts) -> None:
        """Add the `counts` of another object."""
        requests, slots = counts
        self._requests.update(requests)
        self._slots.update(slots)

    def hot_slots(self) -> Iterator[Finding]:
        """Yield a finding for each slot with more than half of the keys or of the requests. O(keys)."""
        requests, slots = self.counts
        request_count = sum(requests.values())
        keys_by_slot = defaultdict(list)
        for key, slot in slots.items():
            keys_by_slot[slot].append(key)
        keys_by_slot.pop(_ALLOWED_SLOT, None)
        for slot, keys in keys_by_slot.items():
            count = requests.get(slot, 0)
            has_most_keys = len(keys) >= _MIN_KEYS and 2 * len(keys) > len(slots)
            has_most_requests = count >= _MIN_REQUESTS and 2 * count > request_count
            if has_most_keys or has_most_requests:
                yield Finding(
                    rule=HOT_SLOT.name,
                    command="",
                    shapes=[shape_of(keys[0])],
                    count=count,
                    example=f"{len(keys)} of {len(slots)} keys, {count} of {request_count} requests",
                    slots=slots_by_key(keys[:_MAX_EXAMPLE_KEYS]),
                )
