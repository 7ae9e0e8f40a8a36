"""Records what requests cause apart from their replies: keyspace events, and commands for replicas."""

from __future__ import annotations

import re
import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import BinaryIO, NamedTuple

from tests.support.servers import Program, start_server
from tests.support.wire import RawClient, encode

_FENCE = [b"PUBLISH", b"fence", b""]
"""Sent after each request. Subscribers and replicas both get it, so it ends the effects of the request."""
_UNIX_TIME_MS = re.compile(rb"\b\d{13}\b")
_LIMIT_S = 30.0


class Outcome(NamedTuple):
    """The raw reply to a request, its events (`hset key`), and the commands that replicas got for it."""

    reply: bytes
    events: list[bytes]
    propagated: list[bytes]


class Recorder:
    """A client, a subscriber and a replica of one server."""

    def __init__(self, client: RawClient, events: BinaryIO, stream: BinaryIO) -> None:
        self._client = client
        self._events = events
        self._stream = stream

    def run(self, requests: Sequence[Sequence[bytes]]) -> list[Outcome]:
        """Run the requests, which must not block or begin a transaction."""
        replies = self._client.pipeline(each for request in requests for each in (request, _FENCE))
        return [Outcome(reply, list(self._published()), list(self._propagated())) for reply in replies[::2]]

    def _published(self) -> Iterator[bytes]:
        while (message := _read_array(self._events))[2] != b"fence":
            yield b"%s %s" % (message[2].partition(b":")[2], message[3])

    def _propagated(self) -> Iterator[bytes]:
        while (command := _read_array(self._stream)) != _FENCE:
            command[0] = command[0].upper()
            if command[0] not in (b"PING", b"SELECT"):
                yield _UNIX_TIME_MS.sub(_rounded, b" ".join(command))


def _rounded(match: re.Match[bytes]) -> bytes:
    """Show a time within the next day in steps of 100 seconds from now, so that two servers agree on it."""
    ahead_s = int(match[0]) / 1000 - time.time()
    return b"now+%ds" % round(ahead_s, -2) if abs(ahead_s) < 86400 else match[0]


def _read_array(source: BinaryIO) -> list[bytes]:
    items = []
    for _ in range(int(source.readline()[1:])):
        line = source.readline()
        items.append(source.read(int(line[1:]) + 2)[:-2] if line.startswith(b"$") else line)
    return items


@contextmanager
def _listening(port: int, *request: str) -> Iterator[BinaryIO]:
    with socket.create_connection(("127.0.0.1", port), _LIMIT_S) as link, link.makefile("rb") as source:
        link.sendall(encode(request))
        yield source


@contextmanager
def recording(program: Program) -> Iterator[Recorder]:
    """Start a server, and yield a recorder for it."""
    with (
        start_server(program, "--notify-keyspace-events", "EAnm", "--hz", "100") as server,
        server.connect(timeout_s=_LIMIT_S) as client,
        _listening(server.port, "PSUBSCRIBE", "*") as events,
        _listening(server.port, "SYNC") as stream,
    ):
        _read_array(events)
        # Skip the snapshot. Until it is ready, the server sends empty lines.
        stream.read(int(next(line for line in stream if line != b"\n")[1:]))
        yield Recorder(client, events, stream)
