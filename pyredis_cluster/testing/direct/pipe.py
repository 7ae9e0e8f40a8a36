"""An in-memory connection between two threads.

The two ends share no lock, because that could deadlock: while the client held the lock, a finalizer or signal
handler could send a command, and wait for a server that waits for the lock. No lock is needed, because each
byte counter is changed by only one thread.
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
        """The socket or stream that uses this end, or None. Once that is collected, the end is closed."""
        # A weak reference is used instead of `__del__`, because `close` can drop it. After that, no Python
        # code runs at garbage collection, where an exception from a signal handler would be lost.
        self._owner = None if owner is None else ref(owner, lambda _: self.close())

    @property
    def is_readable(self) -> bool:
        """Whether `read` may be called now: data has arrived, or one of the two ends is closed."""
        return bool(self._inbox) or self.peer.is_closed or self.is_closed

    @property
    def room_bytes(self) -> int:
        """How many bytes may be written now. A closed peer always has room, because it discards the data."""
        peer = self.peer
        if peer.is_closed:
            return _WINDOW_BYTES
        unread_bytes = peer._received_bytes - peer._read_bytes
        return _WINDOW_BYTES - unread_bytes

    def write(self, data: bytes) -> None:
        """Deliver `data` to the peer, and notify it. The caller must not write more than `room_bytes`."""
        peer = self.peer
        if data and not peer.is_closed:
            peer._inbox.append(data)
            peer._received_bytes += len(data)
            peer.on_change()

    def peek(self, max_bytes: int) -> bytes:
        """Return up to `max_bytes` from the start of the unread data, without consuming them."""
        return self._inbox[0][:max_bytes] if self._inbox else b""

    def read(self, max_bytes: int) -> bytes:
        """Remove and return up to `max_bytes` of data. The result is empty at the end of the stream.

        Call this only if `is_readable`. If the pipe was full, the peer is notified that there is room again.
        """
        inbox = self._inbox
        data = inbox.popleft() if inbox else b""
        if inbox or len(data) > max_bytes:
            data = self._join_chunks(data, max_bytes)
        self._read_bytes += len(data)
        was_full = self._received_bytes - self._read_bytes + len(data) >= _WINDOW_BYTES
        if was_full:
            self.peer.on_change()
        return data

    def _join_chunks(self, first: bytes, max_bytes: int) -> bytes:
        """Return `first` joined with the following chunks, up to `max_bytes`. The rest stays unread."""
        data = bytearray(first)
        while self._inbox and len(data) < max_bytes:
            data += self._inbox.popleft()
        if len(data) > max_bytes:
            self._inbox.appendleft(bytes(data[max_bytes:]))
        return bytes(data[:max_bytes])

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
