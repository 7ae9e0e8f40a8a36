"""Lets the servers of `pyredis-cluster run` ask a pytest that it has started for the caller of a request.

Each process of pytest connects to the port in `VARIABLE`. A question is the address of a client on one line,
and the answer is its `Caller` as a line of JSON.
"""

from __future__ import annotations

import contextlib
import json
import socket
from typing import Final

from pyredis_cluster.finders.callers import UNKNOWN, Caller, find_caller
from pyredis_cluster.server import real_time

VARIABLE: Final = "PYREDIS_CLUSTER_CALLERS"
_TIMEOUT_S: Final = 1.0


class RemoteCallers:
    """Asks pytest processes for the callers of requests. The command's environment needs `variables`."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.setblocking(False)
        self._peers: list[socket.socket] = []
        _, port = self._listener.getsockname()
        self.variables = {VARIABLE: str(port)}
        """The environment variables with which a pytest process finds this listener."""

    def find_caller(self, address: str) -> Caller:
        """Ask the connected pytest processes which code is using the client at `address`.

        Returns `UNKNOWN` if none knows. This blocks the servers on purpose, so that the sender is still
        waiting for its reply while its stack is inspected.
        """
        with contextlib.suppress(BlockingIOError):
            while True:  # Accept all processes that have connected since the last question.
                peer, _ = self._listener.accept()
                self._peers.append(peer)
        for peer in self._peers.copy():
            try:
                peer.settimeout(_TIMEOUT_S)
                peer.sendall(address.encode() + b"\n")
                with peer.makefile("rb") as answers:
                    caller = Caller(*json.loads(answers.readline()))
            except (OSError, ValueError, TypeError):  # The process has ended, or stands still.
                self._peers.remove(peer)
                peer.close()
            else:
                if caller.source:
                    return caller
        return UNKNOWN

    def close(self) -> None:
        """Close all sockets."""
        for sock in (self._listener, *self._peers):
            sock.close()


def serve_caller_queries(port: int) -> None:
    """Answer the caller queries of `run` in a thread, until it closes the connection."""
    connection = real_time.unpatched("socket", "socket")()

    def answer() -> None:
        with contextlib.suppress(OSError), connection, connection.makefile("rb") as questions:
            for address in questions:
                caller = find_caller(address.decode().strip())
                connection.sendall(json.dumps(caller).encode() + b"\n")

    try:
        connection.connect(("127.0.0.1", port))
    except OSError:  # The variable is left from a `run` that has ended.
        connection.close()
    else:
        real_time.start_thread(answer, "pyredis-cluster callers")
