r"""Receives the data set of a full sync: a line with its length, then an RDB file.

    \n …                   while the primary creates the file, to keep the connection alive
    $<length>\r\n           that many bytes follow
    $EOF:<40 bytes>\r\n     bytes follow until the same 40 bytes come again
    -<error>\r\n           there will be no data set

The replication stream follows directly.
"""

from __future__ import annotations

from typing import Final

MARK_BYTES: Final = 40
_EOF: Final = b"$EOF:"
_LINE_MAX_BYTES: Final = 1024


class TransferError(Exception):
    """The primary sent an error or invalid data instead of a data set. The message is for the log."""


class Transfer:
    """One data set that is being received.

    `size` is its length in bytes. It is None until the primary has sent it, and 0 if a mark of 40 bytes ends
    the data set instead. `read_bytes` is the number of bytes received, including the mark.
    """

    def __init__(self) -> None:
        self.size: int | None = None
        self.has_mark = False
        self.read_bytes = 0
        self.is_complete = False
        self.rest = b""
        """Bytes received after the end of the data set: the start of the replication stream."""
        self._mark = b""
        self._held = b""
        """Buffered bytes: an incomplete header line or, later, trailing bytes that may be the EOF mark."""

    def feed(self, data: bytes) -> bytes:
        """Process received bytes, and return those that belong to the data set. Raises TransferError."""
        if self.size is None:
            data = self._header(data)
            if self.size is None:
                return b""
        if self.has_mark:
            return self._until_mark(data)
        missing = self.size - self.read_bytes
        taken = data[:missing]
        self.read_bytes += len(taken)
        if self.read_bytes == self.size:
            self.is_complete = True
            self.rest = data[missing:]
        return taken

    def _header(self, data: bytes) -> bytes:
        """Read the lines before the data set, and return the bytes that come after these lines."""
        data = self._held + data
        self._held = b""
        while self.size is None:
            line, line_end, rest = data.partition(b"\n")
            if not line_end:
                if len(data) > _LINE_MAX_BYTES:
                    raise _bad_header(data[:_LINE_MAX_BYTES])
                self._held = data
                return b""
            data = rest
            line = line.removesuffix(b"\r")
            if line:
                self._announce(line)
        return data

    def _announce(self, line: bytes) -> None:
        if line[:1] == b"-":
            raise TransferError(f"MASTER aborted replication with an error: {_text(line[1:])}")
        mark = line[len(_EOF) :]
        if line.startswith(_EOF) and len(mark) >= MARK_BYTES:
            self.has_mark = True
            self._mark = mark[:MARK_BYTES]
            self.size = 0
        elif line[:1] == b"$" and line[1:].isdigit():
            self.size = int(line[1:])
        else:
            raise _bad_header(line)

    def _until_mark(self, data: bytes) -> bytes:
        self.read_bytes += len(data)
        data = self._held + data
        end = data.find(self._mark)
        if end >= 0:
            self.is_complete = True
            self.rest = data[end + MARK_BYTES :]
            self.read_bytes -= len(self.rest)
            return data[:end]
        # The last 39 bytes may be the start of the 40-byte end mark. Hold back 40, so that the last byte of
        # the data set is only returned once the whole mark has arrived.
        kept = max(0, len(data) - MARK_BYTES)
        self._held = data[kept:]
        return data[:kept]


def _bad_header(line: bytes) -> TransferError:
    return TransferError(
        "Bad protocol from MASTER, the first byte is not '$' "
        f"(we received '{_text(line)}'), are you sure the host and port are right?"
    )


def _text(line: bytes) -> str:
    return line.decode("utf-8", "replace")
