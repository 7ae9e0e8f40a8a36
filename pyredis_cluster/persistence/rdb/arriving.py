"""RDB data that is read while more of it arrives, as in a full sync without a file.

    data = ArrivingData(hold)
    reader = RdbReader(data, sink, limits)
    data.append(piece)                     # for each received piece
    reader.advance(budget)                 # reads the keys that have arrived completely
    data.complete()                        # at the end of the data

Only the unread part is kept in memory. If it grows beyond a limit, the sender has to wait.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

_MOST_UNREAD_BYTES: Final = 1 << 20


class ArrivingData:
    """RDB data that is still being received. Offsets count from its start, as in complete data."""

    def __init__(self, hold: Callable[[bool], None]) -> None:
        """`hold` is called with True to stop receiving data, and with False to continue."""
        self._hold = hold
        self._is_held = False
        self._unread = bytearray()
        self._start = 0
        """The offset of the first byte in `_unread`."""
        self._needed_end = 0
        self.is_complete = False

    def __len__(self) -> int:
        """The number of bytes received so far."""
        return self._start + len(self._unread)

    def __getitem__(self, part: slice) -> bytes:
        """The bytes between two offsets, or fewer if some have not arrived yet.

        The slice must not include data that `release` has already dropped.
        """
        start, stop = part.start or 0, part.stop
        return bytes(self._unread[start - self._start : stop - self._start])

    @property
    def is_short(self) -> bool:
        """Whether the reader has to wait for more data."""
        return not self.is_complete and len(self) < self._needed_end

    def append(self, data: bytes) -> None:
        """Add a received piece."""
        self._unread += data
        self._update()

    def complete(self) -> None:
        """Mark the end: no more data will arrive."""
        self.is_complete = True

    def need(self, end: int) -> None:
        """Record that the reader cannot continue until the data up to offset `end` has arrived."""
        self._needed_end = end
        self._update()

    def release(self, offset: int) -> None:
        """Drop the data before `offset`, which was read."""
        del self._unread[: offset - self._start]
        self._start = offset
        self._update()

    def _update(self) -> None:
        is_full = len(self._unread) > _MOST_UNREAD_BYTES and not self.is_short
        if is_full != self._is_held and not self.is_complete:
            self._is_held = is_full
            self._hold(is_full)
