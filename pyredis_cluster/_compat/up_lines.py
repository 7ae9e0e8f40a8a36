"""A function that was released in `cli.up_options`. The package itself no longer uses it."""

from __future__ import annotations

from importlib import import_module
from typing import Any


def fixed_lines(node: Any) -> list[bytes]:
    """Return the configuration lines that users cannot override, such as the node's port and `dir`."""
    quote_word = import_module("pyredis_cluster.protocol.words").quote_word
    plain_port, tls_port = (0, node.port) if node.tls else (node.port, 0)
    return [
        b"port %d" % plain_port,
        b"tls-port %d" % tls_port,
        b"dir " + quote_word(str(node.directory).encode(errors="surrogateescape")),
        *(name + b' ""' for name in (b"pidfile", b"logfile", b"unixsocket")),
        b"daemonize no",
        b"supervised no",
    ]
