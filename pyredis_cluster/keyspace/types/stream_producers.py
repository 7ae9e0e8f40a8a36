"""Remembers recent message ids, so that a stream can detect duplicates (XADD IDMP, Redis 8.6)."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field, replace
from typing import Final

from pyredis_cluster.keyspace.types.sizes import ElementTally
from pyredis_cluster.keyspace.types.stream_id import StreamId

MAX_DURATION_S: Final = 86_400
MAX_SIZE: Final = 10_000
_SWEEP_PERIOD_MS: Final = 1000
_PRODUCER_BYTES: Final = 160
_MESSAGE_BYTES: Final = 64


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
    tally: ElementTally[int] | None = field(default=None, compare=False)
    """The tally of the stream, to which the sizes of producers and messages are reported."""

    def counted_bytes(self) -> int:
        """An estimate of the bytes that Redis would allocate for producers and messages. O(messages)."""
        producers = sum(map(_producer_bytes, self.messages))
        return producers + sum(sum(map(_message_bytes, recent)) for recent in self.messages.values())

    def clear(self) -> None:
        """Forget all producers and their messages."""
        if self.tally is not None:
            self.tally.remove(self.counted_bytes())
        self.messages.clear()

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
        if self.tally is not None:
            if not recent:
                self.tally.add(_producer_bytes(producer))
            if message not in recent:
                self.tally.add(_message_bytes(message))
        recent[message] = entry_id
        recent.move_to_end(message)
        if len(recent) > self.max_size:
            self._drop_oldest(recent)
        self.added += 1

    def _drop_oldest(self, recent: OrderedDict[bytes, StreamId]) -> None:
        message, _ = recent.popitem(last=False)
        if self.tally is not None:
            self.tally.remove(_message_bytes(message))

    def expire(self, now_ms: int) -> None:
        """Drop expired messages, and producers with no messages left. O(producers + expired messages)."""
        self._next_sweep_ms = now_ms + _SWEEP_PERIOD_MS
        for producer in list(self.messages):
            self._expire_of(producer, now_ms)

    def _expire_of(self, producer: bytes, now_ms: int) -> None:
        recent = self.messages[producer]
        expired_ms = now_ms - 1000 * self.duration_s
        while recent and next(iter(recent.values()))[0] <= expired_ms:
            self._drop_oldest(recent)
        if not recent:
            del self.messages[producer]
            if self.tally is not None:
                self.tally.remove(_producer_bytes(producer))

    def copy(self) -> Producers:
        """An independent copy. O(messages)."""
        messages = {producer: each.copy() for producer, each in self.messages.items()}
        return replace(self, messages=messages, tally=None)


def _producer_bytes(producer: bytes) -> int:
    return _PRODUCER_BYTES + len(producer)


def _message_bytes(message: bytes) -> int:
    return _MESSAGE_BYTES + len(message)
