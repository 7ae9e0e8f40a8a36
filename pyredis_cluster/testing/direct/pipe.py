"""A connection in memory between two threads.

The two ends share no lock. A finalizer or a signal's handler could run while the client held it, send a
command, and wait for a server that waits for the lock. Instead, each counter has only one writer.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final
from weakref import ref

Address = tuple[str, int]

_WINDOW_BYTES: Final = 2 << 20
"""How much unread data a pipe holds in each direction: about as much as a TCP connection."""


def _ignore() -> None:
    """Do nothing. This is the default of `PipeEnd.on_change`."""


class PipeEnd:
    """One end of an in-memory connection, with a made-up TCP address.

    No method blocks. At most one thread may read from it, and at most one may write to it.
    """

    peer: PipeEnd

    def __init__(self, address: Address) -> None:
        self.address = address
        self.is_closed = False
        self.on_change: Callable[[], object] = _ignore
        """Called in the peer's thread when there is new data or room, or when the peer has closed its end."""
        self._owner: ref[object] | None = None
        self._inbox: deque[bytes] = deque()
        self._received_bytes = 0
        self._read_bytes = 0

    @property
    def owner(self) -> object:
        """The socket or stream that uses this end, or None. Its garbage collection closes the end."""
        return self._owner() if self._owner is not None else None

    @owner.setter
    def owner(self, owner: object) -> None:
        # `close` drops the callback. In a `__del__`, the exception of a signal's handler would get lost.
        self._owner = None if owner is None else ref(owner, lambda _: self.close())

    @property
    def is_readable(self) -> bool:
        """Whether `read` returns data or the end of the stream."""
        return bool(self._inbox) or self.peer.is_closed or self.is_closed

    @property
    def room_bytes(self) -> int:
        """How much may be written now. A closed peer discards any amount."""
        peer = self.peer
        return _WINDOW_BYTES if peer.is_closed else _WINDOW_BYTES - peer._received_bytes + peer._read_bytes

    def write(self, data: bytes) -> None:
        """Pass at most `room_bytes` to the peer."""
        peer = self.peer
        if data and not peer.is_closed:
            peer._inbox.append(data)
            peer._received_bytes += len(data)
            peer.on_change()

    def peek(self, most_bytes: int) -> bytes:
        """Return the start of the data that `read` would take."""
        return self._inbox[0][:most_bytes] if self._inbox else b""

    def read(self, most_bytes: int) -> bytes:
        """Take data from an end that `is_readable`. The result is empty at the end of the stream."""
        inbox = self._inbox
        data = inbox.popleft() if inbox else b""
        if inbox or len(data) > most_bytes:
            data = self._join_chunks(data, most_bytes)
        self._read_bytes += len(data)
        was_full = self._received_bytes - self._read_bytes + len(data) >= _WINDOW_BYTES
        if was_full:
            self.peer.on_change()
        return data

    def _join_chunks(self, first: bytes, most_bytes: int) -> bytes:
        """Join `first` with later chunks up to `most_bytes`, and put the excess back."""
        data = bytearray(first)
        while self._inbox and len(data) < most_bytes:
            data += self._inbox.popleft()
        if len(data) > most_bytes:
            self._inbox.appendleft(bytes(data[most_bytes:]))
        return bytes(data[:most_bytes])

    def close(self) -> None:
        """Close this end. The peer can still read what was written."""
        if not self.is_closed:
            self.is_closed = True
            self.on_change, self._owner = _ignore, None
            self.peer.on_change()


def new_pipe(address: Address, peer_address: Address) -> tuple[PipeEnd, PipeEnd]:
    """Return the two ends of a new pipe, which have these addresses."""
    near, far = PipeEnd(address), PipeEnd(peer_address)
    near.peer, far.peer = far, near
    return near, far
