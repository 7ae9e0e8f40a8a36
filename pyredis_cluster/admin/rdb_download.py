"""Downloads a node's data as an RDB file, in the same way as a replica does.

The reply to SYNC is empty lines while the node prepares, then `$<length>` or `$EOF:<40 bytes>`, then the
data. In the second form the same 40 bytes follow the data. redis-py cannot read such a reply.
"""

from __future__ import annotations

import os
import socket
from typing import BinaryIO

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import AdminError, ReplyError, UnreachableError
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.socket_errors import reason_of

_CONNECT_LIMIT_S = 10.0
_SILENCE_LIMIT_S = 60.0
"""Read timeout of the download, in seconds.

While a node prepares the data, it sends a line every 10 s by default (`repl-ping-replica-period`).
"""

_LINE_LIMIT = 4096
_CHUNK = 1 << 16
_MARK_SIZE = 40


def download_rdb(address: Address, credentials: Credentials, path: str) -> int:
    """Write a node's data to a file and return the number of bytes. The file is replaced only at the end.

    Raises AdminError, and OSError if the file cannot be written.
    """
    partial = f"{path}.part"
    try:
        with _connect(address, credentials.tls) as connection, open(partial, "wb") as file:
            stream = _Stream(address, connection)
            _authenticate(stream, credentials)
            stream.send("SYNC")
            size = _receive(stream, file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(partial, path)
    except BaseException:
        if os.path.exists(partial):
            os.remove(partial)
        raise
    return size


def _connect(address: Address, tls: TlsOptions | None) -> socket.socket:
    try:
        connection = socket.create_connection((address.host, address.port), _CONNECT_LIMIT_S)
        if tls is not None:
            connection = tls.wrap(connection)
    except OSError as error:
        raise UnreachableError(f"Could not connect to Redis at {address}: {reason_of(error)}") from None
    connection.settimeout(_SILENCE_LIMIT_S)
    return connection


class _Stream:
    """Reads lines and data from a connection. Each method raises UnreachableError if that fails."""

    def __init__(self, address: Address, connection: socket.socket) -> None:
        self.address = address
        self._connection = connection
        self._buffer = b""

    def send(self, *words: str) -> None:
        parts = [f"*{len(words)}\r\n".encode()]
        for word in words:
            data = word.encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
        try:
            self._connection.sendall(b"".join(parts))
        except OSError as error:
            raise self._lost(reason_of(error)) from None

    def chunk(self, most: int) -> bytes:
        """The next bytes that the node sends: at least one byte and at most `most`."""
        if not self._buffer:
            self._buffer = self._receive()
        data, self._buffer = self._buffer[:most], self._buffer[most:]
        return data

    def line(self) -> bytes:
        """The next line from the node that is not empty. Raises ReplyError if that line is an error reply."""
        while True:
            while b"\n" not in self._buffer:
                if len(self._buffer) > _LINE_LIMIT:
                    raise self._lost("it sent an invalid reply")
                self._buffer += self._receive()
            line, _, self._buffer = self._buffer.partition(b"\n")
            line = line.rstrip(b"\r")
            if line.startswith(b"-"):
                raise ReplyError(str(self.address), line[1:].decode(errors="replace"))
            if line:
                return line

    def _receive(self) -> bytes:
        try:
            data = self._connection.recv(_CHUNK)
        except OSError as error:
            raise self._lost(reason_of(error)) from None
        if not data:
            raise self._lost("it was closed")
        return data

    def _lost(self, reason: str | None) -> UnreachableError:
        return UnreachableError(f"The connection to Redis at {self.address} was lost: {reason}")


def _authenticate(stream: _Stream, credentials: Credentials) -> None:
    if credentials.password is not None:
        user = (credentials.user,) if credentials.user else ()
        stream.send("AUTH", *user, credentials.password)
        stream.line()


def _receive(stream: _Stream, file: BinaryIO) -> int:
    header = stream.line()
    if header.startswith(b"$EOF:") and len(header) == len(b"$EOF:") + _MARK_SIZE:
        return _receive_until(stream, file, header[5:])
    if not (header.startswith(b"$") and header[1:].isdigit()):
        raise AdminError(f"[ERR] Node {stream.address} sent an invalid reply to SYNC.")
    left = size = int(header[1:])
    while left:
        data = stream.chunk(left)
        file.write(data)
        left -= len(data)
    return size


def _receive_until(stream: _Stream, file: BinaryIO, mark: bytes) -> int:
    """Write all data before `mark` to the file and return its size. What follows the mark is not needed."""
    size = 0
    held = b""
    while True:
        held += stream.chunk(_CHUNK)
        end = held.find(mark)
        if end >= 0:
            file.write(held[:end])
            return size + end
        safe = max(0, len(held) - _MARK_SIZE)
        file.write(held[:safe])
        size += safe
        held = held[safe:]
