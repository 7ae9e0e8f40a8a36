"""The options MAXCOUNT and MAXSIZE, which limit a reply of XREAD or XREADGROUP across all its streams."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.keyspace.types.stream_id import StreamId
from pyredis_cluster.protocol.numbers import INT64_MAX

NO_ENTRIES: Final = b"*0\r\n"
_BATCH: Final = 100


@dataclass(slots=True)
class Caps:
    """The limits of one reply, and how much of them is used. The size is that of the encoded reply.

    A limit is checked before each stream and entry, so the last entry may exceed MAXSIZE.
    """

    max_count: int = INT64_MAX
    max_bytes: int = INT64_MAX
    _count: int = 0
    _bytes: int = 0

    @property
    def are_reached(self) -> bool:
        """Whether the reply is complete. It gets at least one entry."""
        if self._count == 0:
            return False
        return self._count >= self.max_count or self._bytes >= self.max_bytes

    def admit(self, key: bytes, entries: Iterable[bytes], count: int, resp: int) -> int:
        """Add a stream to the reply. Returns how many of its encoded entries fit, at most COUNT."""
        self._bytes += len(b"$%d\r\n%b\r\n" % (len(key), key))
        if resp < 3:
            self._bytes += len(b"*2\r\n")
        admitted = 0
        for entry in entries:
            if self.are_reached:
                break
            self._count += 1
            self._bytes += len(entry)
            admitted += 1
            if admitted == count:
                break
        self._bytes += len(b"*%d\r\n" % admitted)
        return admitted


def ids_after(stream: Stream, after: StreamId) -> Iterator[StreamId]:
    """The ids of the later entries, at a cost that follows how many are taken."""
    while ids := stream.ids(stream.spans_after(after, _BATCH)):
        yield from ids
        after = ids[-1]
