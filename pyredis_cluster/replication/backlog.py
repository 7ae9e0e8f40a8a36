"""The replication backlog: the latest part of the replication stream, from which replicas are served.

Bytes of the stream are numbered from 1, as in PSYNC: a replica that has `n` bytes asks for number `n + 1`.
The backlog holds the bytes from `first_offset` to `end_offset`.

All replicas read the same chunks, so no data is copied for a slow replica. The bytes that the slowest replica
still needs are kept even beyond the configured size (`keep_from`).

Source: the replication buffer of Redis 7.2 (`feedReplicationBuffer`, `incrementalTrimReplicationBacklog`).
"""

from __future__ import annotations

from bisect import bisect_right
from typing import Final

_CHUNK_BYTES: Final = 16384
"""Small writes are joined into chunks of this size, because each bytes object has 33 bytes of overhead."""

_CHUNKS: Final = 16
"""A full backlog has at least this number of chunks."""

_COMPACT_CHUNKS: Final = 1024


class Backlog:
    """Bytes `first_offset` … `end_offset` of a replication stream.

    `append` is amortised O(1). `since` is O(result + log(number of chunks)).
    """

    __slots__ = ("_chunks", "_dropped", "_kept_from", "_starts", "_tail", "_tail_bytes", "end_offset", "size")

    def __init__(self, size: int, start_offset: int) -> None:
        """Create an empty backlog for at least `size` bytes.

        The next byte of the stream has the number `start_offset + 1`.
        """
        self.size = size
        self.end_offset = start_offset
        self._chunks: list[bytes] = []
        self._starts: list[int] = []
        """For each chunk, the number of its first byte in the stream."""
        self._dropped = 0
        """How many chunks at the start of `_chunks` are already emptied, but still in the list."""
        self._tail: list[bytes] = []
        self._tail_bytes = 0
        self._kept_from: int | None = None

    @property
    def first_offset(self) -> int:
        """Number of the first byte in the backlog; of the next byte of the stream if the backlog is empty."""
        if self._dropped < len(self._starts):
            return self._starts[self._dropped]
        return self.end_offset - self._tail_bytes + 1

    @property
    def length(self) -> int:
        """Number of bytes in the backlog."""
        return self.end_offset - self.first_offset + 1

    def append(self, data: bytes) -> None:
        """Add `data`, the next bytes of the replication stream, to the backlog."""
        limit = max(self.size // _CHUNKS, _CHUNK_BYTES)
        if len(data) > limit:
            # Split large data, because a chunk can only be dropped as a whole.
            for start in range(0, len(data), limit):
                self._append(data[start : start + limit])
        else:
            self._append(data)

    def _append(self, data: bytes) -> None:
        self._tail.append(data)
        self._tail_bytes += len(data)
        self.end_offset += len(data)
        if self._tail_bytes >= _CHUNK_BYTES:
            self._seal()
            self._trim()

    def _seal(self) -> None:
        """Join the latest small pieces of data, which are kept apart at first, into one chunk."""
        self._starts.append(self.end_offset - self._tail_bytes + 1)
        self._chunks.append(self._tail[0] if len(self._tail) == 1 else b"".join(self._tail))
        self._tail.clear()
        self._tail_bytes = 0

    def _trim(self) -> None:
        """Drop the oldest chunks, but keep at least `size` bytes and what replicas still need."""
        limit = self.end_offset - self.size + 1
        if self._kept_from is not None and self._kept_from < limit:
            limit = self._kept_from
        starts, dropped = self._starts, self._dropped
        last = len(starts) - 1
        while dropped < last and starts[dropped + 1] <= limit:
            self._chunks[dropped] = b""
            dropped += 1
        if dropped > _COMPACT_CHUNKS and dropped * 2 > len(starts):
            del starts[:dropped], self._chunks[:dropped]
            dropped = 0
        self._dropped = dropped

    def keep_next(self) -> None:
        """Keep all bytes that are appended from now on, even beyond `size`, until the next `keep_from`."""
        if self._kept_from is None:
            self._kept_from = self.end_offset + 1

    def keep_from(self, offset: int | None) -> None:
        """Keep byte number `offset` and all later ones, even beyond `size`.

        With None, `size` alone decides what is kept.
        """
        before, self._kept_from = self._kept_from, offset
        if before is not None and (offset is None or offset > before):
            # The slowest replica has disconnected or caught up, so the chunks kept for it can be dropped.
            self._trim()

    def resize(self, size: int) -> None:
        """Change the size of the backlog: it keeps at least the latest `size` bytes from now on."""
        self.size = size
        self._trim()

    def since(self, offset: int, limit_bytes: int | None = None) -> list[bytes] | None:
        """The stream from byte number `offset` on, in pieces. None if the backlog begins later.

        With `limit_bytes`, stop after about that many bytes, but return at least one piece.
        """
        if offset < self.first_offset or offset > self.end_offset + 1:
            return None
        pieces: list[bytes] = []
        size = 0
        place = bisect_right(self._starts, offset, self._dropped) - 1
        if place >= self._dropped:
            skipped = offset - self._starts[place]
            if skipped < len(self._chunks[place]):
                pieces.append(self._chunks[place][skipped:])
                size = len(pieces[0])
            for index in range(place + 1, len(self._chunks)):
                if limit_bytes is not None and size >= limit_bytes:
                    return pieces
                pieces.append(self._chunks[index])
                size += len(pieces[-1])
            if limit_bytes is not None and size >= limit_bytes:
                return pieces
            skipped = 0
        tail_start = self.end_offset - self._tail_bytes + 1
        skipped = max(0, offset - tail_start)
        if skipped < self._tail_bytes:
            tail = b"".join(self._tail)
            pieces.append(tail[skipped:] if skipped else tail)
        return pieces
