"""Keeps the connection of one client open while its server is killed and another one is started."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.protocol.reply import NO_REPLY
from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.server.faults.connection import FaultyConnection
from pyredis_cluster.server.faults.network import FaultyNetwork, faulty_connection_of
from pyredis_cluster.server.net.network import CLIENT

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.protocol.reply import Reply
    from pyredis_cluster.server.server import Server


class KeptConnection:
    """The connection of `session`, a client of `server`. Until `release`, it outlives a kill of that server.

    Both servers must allow faults.
    """

    def __init__(self, server: Server, session: Session) -> None:
        self._server = server
        self._session = session
        self._kept: tuple[ClientConnection, FaultyConnection] | None = None
        self._pending: list[list[bytes]] = []
        server.stopping.on_kill.append(self._keep)

    def _keep(self) -> None:
        connection = self._session.connection
        if self._session.is_closing or not isinstance(connection, ClientConnection):
            return
        faulty = faulty_connection_of(connection)
        assert faulty is not None
        faulty.change_owner(lambda lost: None)
        self._pending = list(self._session.pending)
        connection.leave_server()
        self._kept = connection, faulty

    def release(self, successor: Server | None, reply: Reply) -> None:
        """If the server was killed, make the client one of `successor`, and send it `reply` from there.

        It keeps its protocol, user, name and database. Without a successor or a reply, it is disconnected.
        """
        self._server.stopping.on_kill.remove(self._keep)
        if self._kept is None:
            return
        connection, faulty = self._kept
        if successor is None or reply is NO_REPLY or faulty.is_closing():
            faulty.abort()
            return
        network = successor.network.on(CLIENT)
        assert isinstance(network, FaultyNetwork)
        network.adopt(faulty)
        connection.join_server(successor)
        if connection.session is not None:
            _copy_settings(self._session, connection.session)
            connection.session.reply(reply)
            connection.session.pending.extend(self._pending)
            successor.work(connection.resume)


def _copy_settings(old: Session, new: Session) -> None:
    server = new.server
    new.resp, new.name, new.is_readonly = old.resp, old.name, old.is_readonly
    new.call.db = server.keyspace.databases[old.call.db.index]
    user = server.users.get(old.user.name)
    if user is not None:
        new.user, new.is_authenticated = user, True
        server.users.update(new)
