"""A small RESP client that returns the raw bytes of exactly one reply for each request.

``RawClient`` does not interpret or reorder anything. It treats pushes like replies. ``parse`` turns raw bytes
into a tree that can be compared: each node is a ``Node(kind, value)`` with the RESP type byte.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TypeAlias

Arg: TypeAlias = bytes | str | int | float

_SCALARS = b"+-:_#,("
_BLOBS = b"$!="
_AGGREGATES = b"*~>"


class ConnectionClosedError(Exception):
    """The server closed the connection within a reply. ``partial`` has the received part."""

    def __init__(self, partial: bytes) -> None:
        super().__init__(f"connection closed after {partial!r}")
        self.partial = partial


@dataclass(frozen=True, slots=True)
class Node:
    """One RESP value. `kind` is its type byte. `value` is a tuple for arrays and the like, None for null.

    Maps (``%``) hold their keys and values alternately. An attribute (``|``) holds its pairs and, last, the
    value it belongs to.
    """

    kind: str
    value: bytes | tuple[Node, ...] | None

    @property
    def items(self) -> tuple[Node, ...]:
        """The children of an aggregate; empty for all other kinds."""
        return self.value if isinstance(self.value, tuple) else ()


def encode(argv: Sequence[Arg]) -> bytes:
    """The request ``argv`` as a RESP array of bulk strings."""
    parts = [b"*%d\r\n" % len(argv)]
    for arg in argv:
        data = arg if isinstance(arg, bytes) else str(arg).encode()
        parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(parts)


def frame_end(buffer: bytes | bytearray, start: int = 0) -> int | None:
    """The offset after the RESP value that begins at ``start``, None if it is incomplete.

    Raises ValueError for an unknown type byte.
    """
    pos = start
    pending = 1
    while pending:
        line_end = buffer.find(b"\r\n", pos)
        if line_end < 0:
            return None
        kind = buffer[pos]
        header_start = pos + 1
        pos = line_end + 2
        pending -= 1
        if kind in _SCALARS:
            continue
        if kind in _BLOBS:
            length = int(buffer[header_start:line_end])
            pos += length + 2 if length >= 0 else 0
            if pos > len(buffer):
                return None
        elif kind in _AGGREGATES:
            pending += max(int(buffer[header_start:line_end]), 0)
        elif kind == ord("%"):
            pending += 2 * int(buffer[header_start:line_end])
        elif kind == ord("|"):
            pending += 2 * int(buffer[header_start:line_end]) + 1
        else:
            raise ValueError(f"not RESP: {bytes(buffer[header_start - 1 : header_start + 60])!r}")
    return pos


def _parse_at(raw: bytes, pos: int) -> tuple[Node, int]:
    line_end = raw.index(b"\r\n", pos)
    kind = chr(raw[pos])
    header = raw[pos + 1 : line_end]
    pos = line_end + 2
    if ord(kind) in _SCALARS:
        return Node(kind, None if kind == "_" else header), pos
    count = int(header)
    if count < 0:
        return Node(kind, None), pos
    if ord(kind) in _BLOBS:
        return Node(kind, raw[pos : pos + count]), pos + count + 2
    children: list[Node] = []
    for _ in range({"%": 2 * count, "|": 2 * count + 1}.get(kind, count)):
        child, pos = _parse_at(raw, pos)
        children.append(child)
    return Node(kind, tuple(children)), pos


def parse(raw: bytes) -> Node:
    """Parse exactly one reply. Raises ValueError if ``raw`` is anything else."""
    node, end = _parse_at(raw, 0)
    if end != len(raw):
        raise ValueError(f"{len(raw) - end} bytes after the reply")
    return node


def parse_all(raw: bytes) -> list[Node]:
    """Parse all replies in ``raw``. Raises ValueError if the last one is incomplete."""
    nodes: list[Node] = []
    pos = 0
    while pos < len(raw):
        node, pos = _parse_at(raw, pos)
        nodes.append(node)
    return nodes


class RawClient:
    """A blocking connection for sending requests and reading raw replies one by one."""

    def __init__(
        self,
        port: int,
        *,
        host: str = "127.0.0.1",
        timeout_s: float = 15.0,
        sock: socket.socket | None = None,
    ) -> None:
        """Connect, unless ``sock`` is given; raises OSError. ``timeout_s`` is the default for every read."""
        self.timeout_s = timeout_s
        self._buffer = bytearray()
        self._socket = sock or socket.create_connection((host, port), timeout=timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        local, remote = self._socket.getsockname(), self._socket.getpeername()
        self.local_address = f"{local[0]}:{local[1]}"
        self.remote_address = f"{remote[0]}:{remote[1]}"

    def __enter__(self) -> RawClient:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection. Can be called repeatedly."""
        self._socket.close()

    def send_bytes(self, data: bytes) -> None:
        """Send raw bytes. Raises ConnectionClosedError."""
        self._socket.settimeout(self.timeout_s)
        try:
            self._socket.sendall(data)
        except (BrokenPipeError, ConnectionResetError) as error:
            raise ConnectionClosedError(b"") from error

    def send(self, *argv: Arg) -> None:
        """Send one command without reading its reply. Raises ConnectionClosedError."""
        self.send_bytes(encode(argv))

    def has_input(self) -> bool:
        """Whether a read would return (a frame or the end of the stream) without waiting."""
        if self._buffer:
            return True
        self._socket.settimeout(0)
        try:
            return self._socket.recv(1, socket.MSG_PEEK) is not None
        except BlockingIOError:
            return False
        except OSError:
            return True

    def read(self, timeout_s: float | None = None) -> bytes:
        """The raw bytes of exactly one frame, a reply or a push.

        Raises TimeoutError when none came in time, ConnectionClosedError at the end of the stream.
        """
        deadline = time.monotonic() + (self.timeout_s if timeout_s is None else timeout_s)
        while True:
            end = frame_end(self._buffer)
            if end is not None:
                frame = bytes(self._buffer[:end])
                del self._buffer[:end]
                return frame
            remaining_s = deadline - time.monotonic()
            if remaining_s <= 0:
                raise TimeoutError("no reply in time")
            self._socket.settimeout(remaining_s)
            try:
                data = self._socket.recv(262144)
            except ConnectionResetError:
                data = b""
            if not data:
                raise ConnectionClosedError(bytes(self._buffer))
            self._buffer += data

    def call(self, *argv: Arg) -> bytes:
        """Send one command, return the raw bytes of its reply. Raises TimeoutError, ConnectionClosedError."""
        self.send(*argv)
        return self.read()

    def ask(self, *argv: Arg) -> Node:
        """Send one command, return its reply as a tree. Raises TimeoutError, ConnectionClosedError."""
        return parse(self.call(*argv))

    def pipeline(self, commands: Iterable[Sequence[Arg]]) -> list[bytes]:
        """Send all commands in one write and return one raw reply for each.

        Raises TimeoutError, ConnectionClosedError.
        """
        encoded = [encode(argv) for argv in commands]
        self.send_bytes(b"".join(encoded))
        return [self.read() for _ in encoded]


def direct_client(host: str, port: int, timeout_s: float = 15.0) -> RawClient:
    """A client with a direct connection to a server in the background thread. Raises ConnectionError."""
    from pyredis_cluster.testing.clients.direct import connect_directly

    # Each try waits some milliseconds for the servers' thread to become idle.
    for _ in range(2000):
        if sock := connect_directly(host, port):
            return RawClient(port, timeout_s=timeout_s, sock=sock)
    raise ConnectionError(f"no direct connection to {host}:{port}")
