"""Measures how often a replica lacks a write whose reply the client already has.

This uses bare sockets, to be as fast as a client in Java or Go. `RawClient` would let the replica catch up.
"""

import socket
from collections.abc import Callable, Sequence
from typing import NamedTuple

from tests.support.wire import Arg, encode

KEY = "{b}cart"
"""The first node of a cluster has this slot."""
_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
_LIMIT_S = 15


class Write(NamedTuple):
    """The requests that store a value, and how their replies end."""

    list_requests: Callable[[str], list[Sequence[Arg]]]
    ending: bytes


WRITES = {
    "command": Write(lambda value: [("SET", KEY, value)], b"+OK\r\n"),
    "script": Write(lambda value: [("EVAL", _SCRIPT, 1, KEY, value)], b"+OK\r\n"),
    "transaction": Write(lambda value: [("MULTI",), ("SET", KEY, value), ("EXEC",)], b"*1\r\n+OK\r\n"),
    "pipeline with INFO": Write(lambda value: [("SET", KEY, value), ("INFO", "replication")], b"\r\n\r\n"),
}


def measure_stale_share(primary_port: int, replica_port: int, write: str, count: int) -> float:
    """Return the share of `count` reads from the replica that miss the preceding write, a key of `WRITES`."""
    list_requests, ending = WRITES[write]
    read = encode(("GET", KEY))
    stale = 0
    with _connect(primary_port) as primary, _connect(replica_port) as replica:
        _exchange(replica, encode(("READONLY",)), b"\r\n")
        for number in range(count):
            value = f"{write} {number}"
            _exchange(primary, b"".join(map(encode, list_requests(value))), ending)
            reply = _exchange(replica, read, b"\r\n")
            assert reply.startswith(b"$"), reply
            stale += not reply.endswith(f"\n{value}\r\n".encode())
    return stale / count


def _connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), _LIMIT_S)


def _exchange(connection: socket.socket, request: bytes, ending: bytes) -> bytes:
    connection.sendall(request)
    reply = b""
    while not reply.endswith(ending):
        data = connection.recv(4096)
        assert data, reply
        reply += data
    return reply
