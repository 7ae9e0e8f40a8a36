"""Counts keys and requests by slot, to find a slot that takes most of them."""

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
"""With fewer keys or requests than these in a slot, their share says nothing."""
_MAX_KEYS: Final = 100_000
"""Only so many different keys are remembered."""
_EXAMPLES: Final = 3
_ALLOWED: Final = -1
"""Stands for the slot of keys that an allow-list covers, which count only in the totals."""

Counts = tuple[dict[int, int], dict[bytes, int]]


class SlotDistribution:
    """The number of requests for each slot, and the slot of each key."""

    def __init__(self) -> None:
        self._requests: Counter[int] = Counter()
        self._slots: dict[bytes, int] = {}

    def count(self, keys: list[bytes], requests: int, *, is_allowed: bool) -> None:
        """Count `keys`, and add `requests` to the request count of the first key's slot."""
        known = self._slots
        for key in keys:
            if key not in known and len(known) < _MAX_KEYS:
                known[key] = _ALLOWED if is_allowed else key_slot(key)
        slot = _ALLOWED if is_allowed else key_slot(keys[0])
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
        keys_in = defaultdict(list)
        for key, slot in slots.items():
            keys_in[slot].append(key)
        keys_in.pop(_ALLOWED, None)
        for slot, keys in keys_in.items():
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
                    slots=slots_by_key(keys[:_EXAMPLES]),
                )
