"""Prints replies in the chosen format: unchanged into a pipe, without control characters on a terminal."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from typing import Literal, TextIO

from pyredis_cluster.cli.client import formats
from pyredis_cluster.cli.client.replies import Reply
from pyredis_cluster.printable import printable

Format = Literal["formatted", "raw", "csv", "json"]


@dataclass(frozen=True, slots=True)
class Output:
    """How replies are printed. The raw format has `delimiter` between values, and `end` after a reply."""

    format: Format
    delimiter: bytes = b"\n"
    end: bytes = b"\n"
    shows_pushes: bool = False

    def show(self, reply: Reply, *, is_report: bool = False) -> None:
        """Print a reply. A report, such as that of INFO, is printed as it is."""
        if is_report:
            write(formats.format_raw(reply, self.delimiter))
        elif self.format == "raw":
            write(formats.format_raw(reply, self.delimiter) + self.end)
        else:
            format_reply = {"csv": formats.format_csv, "json": formats.format_json}.get(
                self.format, formats.format_for_terminal
            )
            write(format_reply(reply) + b"\n")

    def show_push(self, push: Reply) -> None:
        """Print a message that no request has asked for, if such messages are shown."""
        if not self.shows_pushes:
            return
        if self.format == "formatted" and (text := formats.format_invalidation(push)):
            write(text + b"\n")
        else:
            self.show(push)


def write(data: bytes, stream: TextIO | None = None) -> None:
    """Write to `stream` at once; by default to standard output."""
    stream = stream or sys.stdout
    if stream.isatty():
        stream.write(printable(decode_text(data)))
    else:
        stream.buffer.write(data)
    stream.flush()


def say(text: str) -> None:
    """Print a line on standard output."""
    write(encode_text(text) + b"\n")


def complain(text: str) -> None:
    """Print a line on standard error."""
    write(encode_text(text) + b"\n", sys.stderr)


def decode_text(data: bytes) -> str:
    """Decode UTF-8. `encode_text` restores invalid bytes."""
    return data.decode("utf-8", "surrogateescape")


def encode_text(text: str) -> bytes:
    """Encode as UTF-8."""
    return text.encode("utf-8", "surrogateescape")
