"""The client with which the page sends commands: for its actions, its console and its traffic."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.cli.client.connection import Connection, NoConnectionError, ServerAddress
from pyredis_cluster.cli.client.replies import Kind, Reply
from pyredis_cluster.cli.client.routing import Redirection, follow_redirections, login_request
from pyredis_cluster.protocol.command_stream import encode_request

_GLANCE_S: Final = 0.0001
_QUEUED: Final = Reply(Kind.STATUS, b"QUEUED")


class Hop(NamedTuple):
    """One node on a request's path, and its reply: `MOVED` or `ASK`, or empty for the final node."""

    address: str
    redirection: str


class NodeClient:
    """Sends one request at a time to any node, in a thread. A reply may take `limit_s` seconds.

    A failed connection gives an error reply with the code `NOREPLY`. Redirections are only followed to
    addresses for which `is_node` is true, so that no other server is sent the password.
    """

    def __init__(
        self, credentials: Callable[[str], Credentials], limit_s: float, is_node: Callable[[str], bool]
    ) -> None:
        self._is_node = is_node
        self._credentials = credentials
        self._limit_s = limit_s
        self._connections: dict[str, Connection] = {}
        self._turn = asyncio.Lock()
        self.queued: dict[str, list[Sequence[bytes]]] = {}
        """For each address, the requests of its latest transaction."""

    async def call(self, address: str, request: Sequence[bytes]) -> Reply:
        """Send a request to the node at `address`, and return its reply."""
        async with self._turn:
            return await asyncio.to_thread(self._call, address, request)

    async def follow(self, address: str, request: Sequence[bytes]) -> tuple[list[Hop], Reply]:
        """Send a request, and follow its redirections as `redis-cli -c` does."""
        hops: list[Hop] = []
        visited = [address]

        def accepts(redirection: Redirection) -> bool:
            if is_node := self._is_node(target := f"{redirection.target.host}:{redirection.target.port}"):
                hops.append(Hop(visited[-1], redirection.kind))
                visited.append(target)
            return is_node

        def ask(words: Sequence[bytes]) -> Reply:
            return self._call(visited[-1], words)

        async with self._turn:
            reply = await asyncio.to_thread(
                follow_redirections, request, address.rpartition(":")[0], ask, accepts
            )
        return [*hops, Hop(visited[-1], "")], reply

    def close(self) -> None:
        """Close all connections. A request that waits for its reply fails."""
        for address in list(self._connections):
            self._drop(address)

    def _call(self, address: str, request: Sequence[bytes]) -> Reply:
        """Send a request and return the reply. Record the requests that a transaction queues."""
        try:
            reply = self._exchange(self._open(address), request)
        except NoConnectionError as error:
            self._drop(address)
            return Reply(Kind.ERROR, f"NOREPLY {str(error).removeprefix('Error: ')}".encode())
        if request[0].lower() == b"multi" and not reply.is_error:
            self.queued[address] = []
        elif reply == _QUEUED:
            self.queued.setdefault(address, []).append(request)
        return reply

    def _exchange(self, connection: Connection, request: Sequence[bytes]) -> Reply:
        connection.send(encode_request(*request))
        # Wait in short steps, so that `close` ends the wait.
        if not any(connection.has_reply(self._limit_s / 100) for _ in range(100)):
            raise NoConnectionError(f"The node has not replied within {self._limit_s:g} s")
        return connection.reply()

    def _open(self, address: str) -> Connection:
        """Return the idle connection to `address`, or else connect and sign in."""
        if address in self._connections and _is_idle(self._connections[address]):
            return self._connections[address]
        self._drop(address)
        host, _, port = address.rpartition(":")
        if not port.isdecimal():
            raise NoConnectionError(f"{address} is not the address of a node")
        credentials = self._credentials(address)
        connection = self._connections[address] = Connection(ServerAddress(host, int(port)), credentials.tls)
        if login := login_request(credentials.user, credentials.password):
            self._exchange(connection, login)
        return connection

    def _drop(self, address: str) -> None:
        if (connection := self._connections.pop(address, None)) is not None:
            connection.close()


def _is_idle(connection: Connection) -> bool:
    """Whether a connection is still open, and has no data that nobody has asked for."""
    try:
        return not connection.has_reply(_GLANCE_S)
    except NoConnectionError:
        return False
