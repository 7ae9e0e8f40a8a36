"""Decides when a reset must restore the full TTLs of the initial keys, which is called renewing them.

Renewing all keys at each reset would be slow for a large data set. So a TTL may run down a little (the
"drift"): by `_DRIFT_MS_PER_KEY` for each expiring key of the shard, but never by more than a tenth. Likewise,
the idle times of stream consumers may grow a little, depending on the size of these streams.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from pyredis_cluster.deployment.data.undo_log import Location
from pyredis_cluster.deployment.initial_data.content import InitialData
from pyredis_cluster.deployment.initial_data.keys import InitialKeys

_DRIFT_MS_PER_KEY: Final = 1.0
"""Renewing one key takes about a hundredth of this time on each node."""
_MAX_DRIFT_FRACTION: Final = 0.1
_STREAM_BYTES_PER_DRIFT_MS: Final = 100


@dataclass(slots=True)
class _Group:
    """Keys that are renewed together: the streams with consumers, or keys with similar TTLs."""

    allowed_drift_ms: float
    renewed_ms: int
    locations: list[Location] = field(default_factory=list)


class RenewalSchedule:
    """Decides when a reset must renew a key, which means restoring its full TTL or its consumers' idle times.

    All keys of `data` have their full TTL at `now_ms`. `stream_bytes` has the size of each stream with
    consumers.
    """

    def __init__(self, data: InitialData, now_ms: int, stream_bytes: Mapping[Location, int]) -> None:
        expiring = list(_list_first_expiries(data.keys))
        # Group the keys whose TTLs lie between the same two powers of two.
        by_magnitude: dict[int, _Group] = {}
        for location, expires_ms in expiring:
            magnitude = (expires_ms - data.time_ms).bit_length()
            if magnitude not in by_magnitude:
                shortest_ttl_ms = 2 ** (magnitude - 1)
                drift_ms = min(_DRIFT_MS_PER_KEY * len(expiring), _MAX_DRIFT_FRACTION * shortest_ttl_ms)
                by_magnitude[magnitude] = _Group(drift_ms, now_ms)
            by_magnitude[magnitude].locations.append(location)
        self._groups = list(by_magnitude.values())
        if stream_bytes:
            drift_ms = sum(stream_bytes.values()) / _STREAM_BYTES_PER_DRIFT_MS
            self._groups.append(_Group(drift_ms, now_ms, list(stream_bytes)))

    def is_due(self, now_ms: int) -> bool:
        """Return whether any key must be renewed."""
        return bool(self._due_groups(now_ms))

    def take_due(self, now_ms: int) -> list[Location]:
        """Return the keys that the caller must renew now, and mark them as renewed."""
        locations = []
        for group in self._due_groups(now_ms):
            group.renewed_ms = now_ms
            locations += group.locations
        return locations

    def _due_groups(self, now_ms: int) -> list[_Group]:
        # `abs`, because a test may also have set the time back.
        return [group for group in self._groups if abs(now_ms - group.renewed_ms) > group.allowed_drift_ms]


def _list_first_expiries(keys: InitialKeys) -> Iterator[tuple[Location, int]]:
    """Yield each key that expires or has hash fields that do, with the earliest of these times."""
    for number, columns in keys.databases.items():
        for name, _, content, expires_ms in columns.rows():
            if not isinstance(content, bytes):
                expires_ms = min(filter(None, (expires_ms, content.next_ms())), default=None)
            if expires_ms is not None:
                yield (number, name), expires_ms
