"""Sends a request to several nodes of the cluster as their client, for commands that need all shards."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, cast

from pyredis_cluster.cluster.sending import send_ping
from pyredis_cluster.cluster.wire import MessageType
from pyredis_cluster.commands.clients.connection import INTERNAL_USER
from pyredis_cluster.execution.acl.users import choose_default_password
from pyredis_cluster.protocol.command_stream import encode_request
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply_reader import BadReplyError, ReplyReader
from pyredis_cluster.server.net.network import BUS, send
from pyredis_cluster.socket_errors import reason_of

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.driver import ClusterDriver
    from pyredis_cluster.server.server import Server

_MOST_REPLY_BYTES: Final = 1 << 32
_CHECK_S: Final = 0.1
_ATTEMPTS_WITH_SECRET: Final = 20


class Asking:
    """One connection to each node that was asked, this one included. It is kept for the next request.

    The connections share TLS and faults with the cluster bus. A node may take any time for its reply, as
    long as this one does not suspect it.
    """

    def __init__(self, server: Server, cluster: ClusterDriver) -> None:
        self._server = server
        self._cluster = cluster
        self._links: dict[tuple[str, int], _Link] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def ask(
        self, node_ids: Sequence[str], request: list[bytes], done: Callable[[list[object]], None]
    ) -> None:
        """Call `done` with the reply of each node, or with a CommandError in its place."""
        task = self._server.loop.create_task(self._ask_all(node_ids, encode_request(*request), done))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    @property
    def is_idle(self) -> bool:
        """Whether no request is in progress."""
        return not self._tasks

    def release(self) -> None:
        """Give up all requests and close the connections."""
        for task in self._tasks:
            task.cancel()
        for link in self._links.values():
            link.close()

    async def _ask_all(
        self, node_ids: Sequence[str], data: bytes, done: Callable[[list[object]], None]
    ) -> None:
        # Each request is queued before any is awaited, so that all nodes get a client's commands in order.
        replies = [self._send(node_id, data) for node_id in node_ids]
        results = [await self._outcome(*each, data) for each in zip(node_ids, replies, strict=True)]
        self._server.call_later(0, done, results)

    def _send(self, node_id: str, data: bytes) -> asyncio.Future[object]:
        reply: asyncio.Future[object] = self._server.loop.create_future()
        node = self._cluster.core.state.nodes.get(node_id)
        if node is not None:
            config = self._server.config
            place = (
                node.ip or _own_address(config.words("bind")),
                node.client_port(config.flag("tls-cluster")),
            )
            link = self._links.get(place)
            if link is None or link.failure:
                link = self._links[place] = _Link(place)
                link.open(self._server, self._credentials())
            link.ask(data, reply)
        return reply

    def _credentials(self) -> list[bytes]:
        if secret := self._cluster.internal_secret:
            return [INTERNAL_USER, secret]
        user, password = map(self._server.config.data, ("masteruser", "masterauth"))
        return [word for word in (user, password or choose_default_password(self._server.config)) if word]

    async def _outcome(self, node_id: str, reply: asyncio.Future[object], data: bytes) -> object:
        """The reply, after further attempts if a node that has just joined does not share the secret yet."""
        outcome = await self._reply_of(node_id, reply)
        for _ in range(_ATTEMPTS_WITH_SECRET if self._cluster.internal_secret else 0):
            if not isinstance(outcome, CommandError) or b"WRONGPASS" not in outcome.message:
                break
            self._server.work(self._ping, (node_id,))
            await asyncio.sleep(_CHECK_S)
            outcome = await self._reply_of(node_id, self._send(node_id, data))
        return outcome

    def _ping(self, node_id: str) -> None:
        """After a PING and its PONG, both nodes have the same secret."""
        state = self._cluster.core.state
        if (node := state.nodes.get(node_id)) is not None and node.link is not None:
            send_ping(state, node.link, MessageType.PING)
            self._cluster.flush()

    async def _reply_of(self, node_id: str, reply: asyncio.Future[object]) -> object:
        while not reply.done():
            node = self._cluster.core.state.nodes.get(node_id)
            if node is None or node.is_suspected or node.is_failed:
                return CommandError(
                    f"CLUSTERDOWN Could not distribute command: node {node_id} does not answer"
                )
            await asyncio.wait([reply], timeout=_CHECK_S)
        return reply.result()


class _Link(asyncio.Protocol):
    """A connection to one node, with the requests that wait for their replies."""

    def __init__(self, place: tuple[str, int]) -> None:
        self._place = place
        self._reader = ReplyReader(CommandError, max_bytes=_MOST_REPLY_BYTES)
        self._transport: asyncio.Transport | None = None
        self._unsent: list[bytes] = []
        self._waiting: deque[asyncio.Future[object] | None] = deque()
        """None stands for the reply to AUTH."""
        self._connecting: asyncio.Task[None] | None = None
        self.failure = ""

    def open(self, server: Server, credentials: list[bytes]) -> None:
        async def connect() -> None:
            try:
                await server.wire(BUS).connect(lambda: self, *self._place)
            except (OSError, OverflowError, ValueError) as error:
                self._fail(reason_of(error))

        if credentials:
            self.ask(encode_request(b"AUTH", *credentials), None)
        self._connecting = server.loop.create_task(connect())

    def ask(self, data: bytes, reply: asyncio.Future[object] | None) -> None:
        self._waiting.append(reply)
        if self._transport is None:
            self._unsent.append(data)
        else:
            send(self._transport, data)

    def close(self) -> None:
        if self._connecting is not None:
            self._connecting.cancel()
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        send(self._transport, b"".join(self._unsent))
        self._unsent.clear()

    def data_received(self, data: bytes) -> None:
        try:
            for reply in self._reader.feed(data):
                if not self._waiting:
                    raise BadReplyError("a reply without a request")
                if (waiting := self._waiting.popleft()) is not None:
                    waiting.set_result(reply)
                elif isinstance(reply, CommandError):
                    raise BadReplyError(str(reply))
        except BadReplyError as error:
            self._fail(str(error))

    def connection_lost(self, exc: Exception | None) -> None:
        self._fail("the connection was closed")

    def _fail(self, reason: str) -> None:
        self.failure = self.failure or reason
        host, port = self._place
        error = CommandError(f"CLUSTERDOWN Could not distribute command to {host}:{port}: {self.failure}")
        while self._waiting:
            if (waiting := self._waiting.popleft()) is not None:
                waiting.set_result(error)
        if self._transport is not None:
            self._transport.abort()


def _own_address(bound: Sequence[str]) -> str:
    """An address of this node, which may not know the one at which the others reach it."""
    first = bound[0].removeprefix("-") if bound else "*"
    return {"*": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::*": "::1", "::": "::1"}.get(first, first)
