"""Lets the servers of `pyredis-cluster run` ask pytest which line of code has sent a request.

When `run` starts pytest, the servers and the tests are in different processes. Each pytest process therefore
connects to the port in the environment variable `VARIABLE`. A query is the address of a client on one line,
and the answer is its `Caller` as a line of JSON.
"""

from __future__ import annotations

import contextlib
import json
import socket
from typing import Final

from pyredis_cluster.finders.callers import UNKNOWN, Caller, find_caller
from pyredis_cluster.finders.pipelines import Pipeline
from pyredis_cluster.interpreter.threads import start_thread, unpatched

VARIABLE: Final = "PYREDIS_CLUSTER_CALLERS"
_TIMEOUT_S: Final = 1.0


class RemoteCallers:
    """Asks pytest processes which code has sent a request.

    Add `variables` to the environment of the command that starts pytest, so that its processes can connect.
    """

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
            while True:  # Accept all processes that have connected since the last query.
                peer, _ = self._listener.accept()
                self._peers.append(peer)
        for peer in self._peers.copy():
            try:
                peer.settimeout(_TIMEOUT_S)
                peer.sendall(address.encode() + b"\n")
                with peer.makefile("rb") as answers:
                    caller = _parse_caller(answers.readline())
            except (OSError, ValueError, TypeError):  # The process has exited, or does not answer.
                self._peers.remove(peer)
                peer.close()
            else:
                if caller.source:
                    return caller
        return UNKNOWN

    def close(self) -> None:
        """Stop listening, and close the connections to the pytest processes."""
        for sock in (self._listener, *self._peers):
            sock.close()


def _parse_caller(answer: bytes) -> Caller:
    """Build a `Caller` from JSON, which has lists in place of named tuples. Raises ValueError, TypeError."""
    caller = Caller(*json.loads(answer))
    if caller.pipeline is None:
        return caller
    return caller._replace(pipeline=Pipeline(*caller.pipeline))


def serve_caller_queries(port: int) -> None:
    """In a pytest process, start a thread that tells `run` which code has sent each request.

    `port` is the one on which `run` listens. The thread stops when `run` closes the connection.
    """
    connection = unpatched("socket", "socket")()

    def answer_queries() -> None:
        with contextlib.suppress(OSError), connection, connection.makefile("rb") as queries:
            for address in queries:
                caller = find_caller(address.decode().strip())
                connection.sendall(json.dumps(caller).encode() + b"\n")

    try:
        connection.connect(("127.0.0.1", port))
    except OSError:  # The environment variable is left over from a `run` that has exited.
        connection.close()
    else:
        start_thread(answer_queries, "pyredis-cluster callers")
