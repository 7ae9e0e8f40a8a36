"""The client with which the page sends commands: for its actions, its console and its traffic."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.cli.client.connection import Connection, Endpoint, NoConnectionError
from pyredis_cluster.cli.client.replies import Kind, Reply
from pyredis_cluster.protocol.command_stream import encode_request

_MOST_REDIRECTIONS: Final = 5
_GLANCE_S: Final = 0.0001


class Hop(NamedTuple):
    """A node that was sent a request, and its redirection: `MOVED`, `ASK`, or empty for the last node."""

    address: str
    redirection: str


class Client:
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

    async def call(self, address: str, request: Sequence[bytes]) -> Reply:
        """The reply of the node at `address`."""
        async with self._turn:
            return await asyncio.to_thread(self._call, address, request)

    async def follow(self, address: str, request: Sequence[bytes]) -> tuple[list[Hop], Reply]:
        """Send a request, and follow its redirections as `redis-cli -c` does."""
        hops: list[Hop] = []
        while True:
            reply = await self.call(address, request)
            code, *rest = reply.text.decode("utf-8", "replace").split(" ") if reply.is_error else [""]
            target = rest[1] if code in ("MOVED", "ASK") and len(rest) == 2 else ""
            # An address without a host means the host of the node that has replied.
            target = address.rpartition(":")[0] + target if target.startswith(":") else target
            if not self._is_node(target) or len(hops) == _MOST_REDIRECTIONS:
                return [*hops, Hop(address, "")], reply
            hops.append(Hop(address, code))
            address = target
            if code == "ASK":
                await self.call(address, [b"ASKING"])

    def close(self) -> None:
        """Close all connections. A request that waits for its reply fails."""
        for address in list(self._connections):
            self._drop(address)

    def _call(self, address: str, request: Sequence[bytes]) -> Reply:
        try:
            return self._exchange(self._open(address), request)
        except NoConnectionError as error:
            self._drop(address)
            return Reply(Kind.ERROR, f"NOREPLY {str(error).removeprefix('Error: ')}".encode())

    def _exchange(self, connection: Connection, request: Sequence[bytes]) -> Reply:
        connection.send(encode_request(*request))
        # Wait in short steps, so that `close` ends the wait.
        if not any(connection.has_reply(self._limit_s / 100) for _ in range(100)):
            raise NoConnectionError(f"The node has not replied within {self._limit_s:g} s")
        return connection.reply()

    def _open(self, address: str) -> Connection:
        if address in self._connections and _is_idle(self._connections[address]):
            return self._connections[address]
        self._drop(address)
        host, _, port = address.rpartition(":")
        if not port.isdecimal():
            raise NoConnectionError(f"{address} is not the address of a node")
        credentials = self._credentials(address)
        connection = self._connections[address] = Connection(Endpoint(host, int(port)), credentials.tls)
        if credentials.password is not None:
            login = [
                os.fsencode(word) for word in (credentials.user, credentials.password) if word is not None
            ]
            self._exchange(connection, [b"AUTH", *login])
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
