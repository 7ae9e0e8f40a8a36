"""Keeps the connection of one client open while its server ends, and perhaps another one is started."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.protocol.reply import NO_REPLY, encode
from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.server.faults.connection import FaultyConnection
from pyredis_cluster.server.faults.network import FaultyNetwork, faulty_connection_of
from pyredis_cluster.server.net.network import CLIENT

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.protocol.reply import Reply
    from pyredis_cluster.server.server import Server


class KeptConnection:
    """Keeps a client connected when its server ends, so that it can get the reply to its FAULT command.

    If `server` is killed or stopped, the connection of `session` stays open until `release`. The server and
    its successor must have faults enabled.
    """

    def __init__(self, server: Server, session: Session) -> None:
        self._server = server
        self._session = session
        self._detached: tuple[ClientConnection, FaultyConnection] | None = None
        self._pending_requests: list[list[bytes]] = []
        server.stopping.on_kill.append(self._detach_from_server)
        server.stopping.on_stop.append(self._detach_from_server)

    def _detach_from_server(self) -> None:
        """Detach the connection from the server that is ending, and save its pending requests."""
        connection = self._session.connection
        if self._session.is_closing or not isinstance(connection, ClientConnection):
            return
        faulty = faulty_connection_of(connection)
        assert faulty is not None
        faulty.change_owner(lambda lost: None)
        self._pending_requests = list(self._session.pending)
        connection.leave_server()
        self._detached = connection, faulty

    def release(self, successor: Server | None, reply: Reply) -> None:
        """Stop watching the server. If it has ended, reply, and attach the client to `successor`.

        The client keeps its protocol, user, name and database. Without a successor, it is disconnected after
        the reply. If the server has not ended, nothing is sent here.
        """
        self._server.stopping.on_kill.remove(self._detach_from_server)
        self._server.stopping.on_stop.remove(self._detach_from_server)
        if self._detached is None:
            return
        connection, faulty = self._detached
        if reply is NO_REPLY or faulty.is_closing():
            faulty.abort()
            return
        if successor is None:
            faulty.end_delays()
            faulty.update({})
            faulty.write(encode(reply, self._session.resp))
            faulty.close()
            return
        network = successor.network.on(CLIENT)
        assert isinstance(network, FaultyNetwork)
        network.adopt(faulty)
        connection.join_server(successor)
        if connection.session is not None:
            _copy_settings(self._session, connection.session)
            connection.session.reply(reply)
            connection.session.pending.extend(self._pending_requests)
            successor.work(connection.resume)


def _copy_settings(old: Session, new: Session) -> None:
    """Copy the protocol, name, READONLY flag, database and user of a session to its successor."""
    server = new.server
    new.resp, new.name, new.is_readonly = old.resp, old.name, old.is_readonly
    new.call.db = server.keyspace.databases[old.call.db.index]
    user = server.users.get(old.user.name)
    if user is not None:
        new.user, new.is_authenticated = user, True
        server.users.update(new)
