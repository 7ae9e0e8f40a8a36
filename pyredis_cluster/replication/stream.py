"""Splits a replication stream into requests, and tells which bytes of the stream they consist of.

A replica counts the bytes that it has applied, and passes the same bytes on to its own replicas. So it needs
to know where requests end in the stream, which the request parser does not tell.

1. The apparent start of the last request in a received chunk is located, and its RESP length headers are
   read. If that request ends exactly at the end of the chunk, the whole chunk is parsed at once.
2. Otherwise the chunk is split before that request. If the first part parses without leftover bytes, the
   split was at a request boundary.
3. If neither works (a value longer than a chunk, or one that contains something like a request), the headers
   are read one by one, each byte only once.
"""

from __future__ import annotations

import re
from typing import Final

from pyredis_cluster.protocol.errors import ProtocolError
from pyredis_cluster.protocol.request import Request, RequestParser, StrictParser

_UNLIMITED: Final = 2**62
"""A primary may send values of any size, because it has already accepted them."""

_LINE_MAX_BYTES: Final = 64 * 1024

_STAR: Final = ord("*")
_array_header = re.compile(rb"\*(\d{1,10})\r\n").match
_bulk_header = re.compile(rb"\$(\d{1,19})\r\n").match


class _StrictStream(StrictParser):
    """Rejects inline requests: a primary sends none, so they are a sign of lost or misread bytes."""

    __slots__ = ()

    def _inline(self, requests: list[Request]) -> bool:
        count = len(requests)
        is_read = super()._inline(requests)
        if len(requests) > count:
            raise _desynchronised()
        return is_read


class _Parser(RequestParser):
    __slots__ = ()

    def __init__(self) -> None:
        super().__init__(_UNLIMITED)
        self._strict = _StrictStream(_UNLIMITED)

    @property
    def at_boundary(self) -> bool:
        """Whether the bytes parsed so far end with a complete request."""
        return self._strict.at_boundary


class StreamParser:
    """Splits the replication stream of one primary into requests. O(bytes), for chunks of any size."""

    def __init__(self) -> None:
        self._parser = _Parser()
        self._held = bytearray()
        self._position = 0
        """How far the RESP length headers in the buffer `_held` were scanned for the end of a request."""
        self._missing = 0
        self._needed = 0
        """The length that `_held` must reach before parsing can go on."""
        self._is_scanning = False

    @property
    def held_bytes(self) -> int:
        """Number of received bytes that wait for the rest of their request."""
        return len(self._held)

    @property
    def held(self) -> bytes:
        """The received bytes that wait for the rest of their request."""
        return bytes(self._held)

    def feed(self, data: bytes) -> tuple[list[Request], bytes]:
        """Process received bytes.

        Returns the requests that are complete now, and the bytes that they consist of. Raises ProtocolError
        if the stream is invalid; the parser must not be used again then.
        """
        held = self._held
        if held:
            held += data
            if len(held) < self._needed:
                return [], b""
            if self._is_scanning:
                return self._scanned()
            data = bytes(held)
            held.clear()
        found = data.rfind(b"\r\n*")
        cut = found + 2 if found >= 0 else 0
        if _is_request(data, cut):
            requests = self._whole(data)
            if requests is not None:
                return requests, data
        elif cut:
            head = data[:cut]
            requests = self._whole(head)
            if requests is not None:
                held += data[cut:]
                return requests, head
        held += data
        self._is_scanning = True
        return self._scanned()

    def _whole(self, data: bytes) -> list[Request] | None:
        """The requests in `data` if it consists of complete requests only, else None."""
        if data[0] != _STAR or not data.endswith(b"\r\n"):
            return None
        parser = self._parser
        try:
            requests = parser.parse(data)
            if parser.at_boundary:
                return requests
        except ProtocolError:
            pass  # return None, after which `feed` reads the headers one by one
        self._parser = _Parser()
        return None

    def _scanned(self) -> tuple[list[Request], bytes]:
        held = self._held
        end = self._last_boundary()
        if not end:
            return [], b""
        head = bytes(held[:end])
        del held[:end]
        self._position = self._missing = self._needed = 0
        self._is_scanning = False
        return self._parser.parse(head), head

    def _last_boundary(self) -> int:
        """Where the last complete request ends in `_held`, the bytes not parsed yet; 0 if none is complete.

        An invalid header counts as complete, so that the parser reports the error. Raises ProtocolError.
        """
        held, position, missing = self._held, self._position, self._missing
        size = len(held)
        boundary = 0
        self._needed = 0
        while position < size:
            # Between requests there may only be empty lines, which the primary sends to keep the link alive.
            if not missing and held[position] != _STAR:
                line_end = held.find(b"\n", position)
                if line_end < 0:
                    if size - position > _LINE_MAX_BYTES:
                        return size
                    break
                if held[position:line_end].rstrip(b"\r"):
                    raise _desynchronised()
                boundary = position = line_end + 1
                continue
            header = _bulk_header(held, position) if missing else _array_header(held, position)
            if header is None:
                if held.find(b"\n", position, position + _LINE_MAX_BYTES) >= 0 or (
                    size - position > _LINE_MAX_BYTES
                ):
                    return size
                break
            number, header_end = int(header[1]), header.end()
            if missing:
                end = header_end + number + 2
                if end > size:
                    self._needed = end
                    break
                position = end
                missing -= 1
            else:
                position = header_end
                missing = number
            if not missing:
                boundary = position
        self._position, self._missing = position, missing
        return boundary


def _is_request(data: bytes, start: int) -> bool:
    """Whether exactly one request reaches from `start` to the end of `data`, judging by its headers."""
    header = _array_header(data, start)
    if header is None:
        return False
    position = header.end()
    for _ in range(int(header[1])):
        header = _bulk_header(data, position)
        if header is None:
            return False
        position = header.end() + int(header[1]) + 2
    return position == len(data)


def _desynchronised() -> ProtocolError:
    return ProtocolError(b"Master using the inline protocol. Desync?")
