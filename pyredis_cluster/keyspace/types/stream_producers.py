"""Remembers recent message ids, so that a stream can detect duplicates (XADD IDMP, Redis 8.6)."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field, replace
from typing import Final

from pyredis_cluster.keyspace.types.stream_id import StreamId

MAX_DURATION_S: Final = 86_400
MAX_SIZE: Final = 10_000
_SWEEP_PERIOD_MS: Final = 1000


@dataclass(slots=True)
class Producers:
    """The recent messages of each producer of one stream.

    A message is remembered for `duration_s` after the timestamp in its stream id, and only while it is among
    the last `max_size` messages of its producer. Expired messages are removed lazily, on access.
    """

    duration_s: int
    max_size: int
    messages: dict[bytes, OrderedDict[bytes, StreamId]] = field(default_factory=dict)
    """Maps each producer to {message id: id of the stream entry}, the oldest message first."""
    added: int = 0
    duplicates: int = 0
    _next_sweep_ms: int = field(default=0, compare=False)

    def find(self, producer: bytes, message: bytes, now_ms: int) -> StreamId | None:
        """The stream id under which `producer` has already added `message`; None if it is no duplicate.

        O(producers) once a second, else O(1).
        """
        if now_ms >= self._next_sweep_ms:
            self.expire(now_ms)
        recent = self.messages.get(producer)
        if recent is None:
            return None
        self._expire_of(producer, now_ms)
        return recent.get(message)

    def record(self, producer: bytes, message: bytes, entry_id: StreamId) -> None:
        """Remember that the newest `message` of `producer` was added as the stream entry `entry_id`. O(1)."""
        recent = self.messages.setdefault(producer, OrderedDict())
        recent[message] = entry_id
        recent.move_to_end(message)
        if len(recent) > self.max_size:
            recent.popitem(last=False)
        self.added += 1

    def expire(self, now_ms: int) -> None:
        """Drop expired messages, and producers with no messages left. O(producers + expired messages)."""
        self._next_sweep_ms = now_ms + _SWEEP_PERIOD_MS
        for producer in list(self.messages):
            self._expire_of(producer, now_ms)

    def _expire_of(self, producer: bytes, now_ms: int) -> None:
        recent = self.messages[producer]
        expired_ms = now_ms - 1000 * self.duration_s
        while recent and next(iter(recent.values()))[0] <= expired_ms:
            recent.popitem(last=False)
        if not recent:
            del self.messages[producer]

    def copy(self) -> Producers:
        """An independent copy. O(messages)."""
        return replace(self, messages={producer: each.copy() for producer, each in self.messages.items()})
