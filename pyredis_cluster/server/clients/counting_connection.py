"""The connection of a client in Redis from 8.2 on and in Valkey. Older versions do not import this module.

It counts the client's bytes for CLIENT LIST, and can log the client in by its TLS certificate.
"""

from __future__ import annotations

import asyncio
from typing import Any, cast

from pyredis_cluster.execution.acl.permissions import Reason
from pyredis_cluster.execution.session import Session
from pyredis_cluster.server.clients.connection import ClientConnection


class _CountingTransport:
    """Wraps a transport, and adds the size of each write to the session's count of sent bytes."""

    def __init__(self, transport: asyncio.Transport, session: Session) -> None:
        self.counted = transport
        self._session = session

    def write(self, data: bytes) -> None:
        self._session.net_output_bytes += len(data)
        self.counted.write(data)

    def is_closing(self) -> bool:
        """Each reply needs this, for which `__getattr__` is too slow."""
        return self.counted.is_closing()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.counted, name)


class CountingConnection(ClientConnection):
    """A client connection that counts its bytes, and can log the client in by its TLS certificate."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Called by asyncio for a new connection. Registers the client or refuses it."""
        super().connection_made(transport)
        session = self.session
        if session is None:
            return
        self._transport = cast(
            asyncio.Transport, _CountingTransport(cast(asyncio.Transport, transport), session)
        )

    def leave_server(self) -> None:
        """End the session, and stop counting for it."""
        super().leave_server()
        self._transport = cast(_CountingTransport, self._transport).counted

    def handle_data(self, data: bytes) -> None:
        """Count and run requests. With TLS, the first call means the handshake is complete."""
        session = self.session
        if session is not None:
            if not session.net_input_bytes and session.uses_tls:
                _log_in(session, self._certified_names())
            session.net_input_bytes += len(data)
            session.reads += 1
        ClientConnection.handle_data(self, data)

    def _certified_names(self) -> list[bytes]:
        config = self._state.config
        if self._transport is None or not config.has("tls-auth-clients-user"):
            return []
        # The certificate is empty unless it was verified.
        certificate = self._transport.get_extra_info("ssl_object").getpeercert() or {}
        return _names_in(certificate, config.text("tls-auth-clients-user"))


def _names_in(certificate: dict[str, Any], field: str) -> list[bytes]:
    """The user names in a certificate: its first common name if `field` is `CN`, all its URIs if it is `URI`.

    Empty if `field` is `off`.
    """
    if field == "CN":
        subject = [pair for part in certificate.get("subject", ()) for pair in part]
        return [name.encode() for kind, name in subject if kind == "commonName"][:1]
    return [name.encode() for kind, name in certificate.get("subjectAltName", ()) if kind == field]


def _log_in(session: Session, names: list[bytes]) -> None:
    """Log the client in as the first enabled user in `names`. If none is, add the last name to ACL LOG."""
    server = session.server
    for user in map(server.users.get, names):
        if user is not None and user.is_enabled:
            session.user = user
            session.is_authenticated = True
            server.users.update(session)
            return
    if names:
        server.update_time()
        server.acl_log.note(session, Reason.TLS_CERT, b"toplevel", b"", names[-1])
