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
        """Print a reply in the chosen format. With `is_report`, print it as plain text, as for INFO."""
        if is_report:
            write(formats.format_raw(reply, self.delimiter))
        elif self.format == "raw":
            write(formats.format_raw(reply, self.delimiter) + self.end)
        elif self.format == "csv":
            write(formats.format_csv(reply) + b"\n")
        elif self.format == "json":
            write(formats.format_json(reply) + b"\n")
        else:
            write(formats.format_for_terminal(reply) + b"\n")

    def show_push(self, push: Reply) -> None:
        """Print a RESP3 push message, such as a key invalidation, if `shows_pushes` is set."""
        if not self.shows_pushes:
            return
        if self.format == "formatted" and (text := formats.format_invalidation(push)):
            write(text + b"\n")
        else:
            self.show(push)


def write(data: bytes, stream: TextIO | None = None) -> None:
    """Write `data` to `stream` (by default standard output), and flush it.

    On a terminal, control characters are escaped. A pipe or file gets the bytes unchanged.
    """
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
    """Decode UTF-8. Invalid bytes become surrogate characters, which `encode_text` turns back into them."""
    return data.decode("utf-8", "surrogateescape")


def encode_text(text: str) -> bytes:
    """Encode as UTF-8, restoring any invalid bytes that `decode_text` has kept."""
    return text.encode("utf-8", "surrogateescape")
