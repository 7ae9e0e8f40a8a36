"""A client of a server in the same process, without a connection."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Self

from pyredis_cluster.execution.clients.gate_bits import GATE_FROZEN
from pyredis_cluster.execution.interfaces.connection import NoConnection
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_ADDRESS: Final = "127.0.0.1:0"
"""A loopback address, which settings such as `enable-debug-command local` require."""


class LocalClient(NoConnection):
    """Runs commands in a server of the same process, which treats it like any other client.

    The client has all permissions, even if the default user is restricted. It cannot run commands that block.
    """

    def __init__(self, server: Server) -> None:
        self._server = server
        self._reader = hiredis.Reader()
        self._session = session = server.state.open_session(self)
        session.address = _ADDRESS
        session.recorder = None
        session.is_authenticated = True
        if not session.user.allows_everything:
            session.user = server.state.users.superuser
        server.state.users.update(session)

    def ignore_stall(self) -> None:
        """Run commands even while a step of an operation keeps all other clients waiting."""
        self._session.set_gate(GATE_FROZEN, self._server.freezer.is_paused)

    def run(self, *words: str | bytes | int) -> Any:
        """Run a command and return its reply as hiredis does. Raises `hiredis.ReplyError` for an error reply.

        Raises RuntimeError if there is no reply because the command waits or the server is paused.
        """
        self._send([word if isinstance(word, bytes) else str(word).encode() for word in words])
        reply = self._receive()
        if reply is False:
            raise StateError(f"{words[0]!r} has no reply yet: send blocking commands with a client instead")
        if isinstance(reply, hiredis.ReplyError):
            raise reply
        return reply

    def _send(self, argv: list[bytes]) -> None:
        """Run a request in the server. `_receive` then returns its reply."""
        self._server.state.update_time()
        self._execute(argv)
        self._server.state.flush_outboxes()

    def _execute(self, argv: list[bytes]) -> None:
        self._session.execute([argv])

    def _receive(self) -> Any:
        """Return the next reply, or False if there is none."""
        self._reader.feed(b"".join(self._session.out))
        self._session.out.clear()
        return self._reader.gets()

    def leave(self) -> None:
        """Disconnect the client from the server."""
        self._session.leave()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.leave()


class InternalClient(LocalClient):
    """A `LocalClient` for our own requests, which `rename-command` does not affect."""

    def _execute(self, argv: list[bytes]) -> None:
        with self._server.state.table.original_names():
            super()._execute(argv)
