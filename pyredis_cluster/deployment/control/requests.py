"""Takes the requests of FAULT on the nodes of this process, and replies when the deployment has acted."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import TYPE_CHECKING, Any

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.execution.interfaces.control import Control, Operation
from pyredis_cluster.execution.session import Session
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, OK, Reply

if TYPE_CHECKING:
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.execution.clients.client import Client


class Requests(Control):
    """`perform` is `Operations.perform`, here or in another process. `nodes` returns those of this one."""

    def __init__(
        self,
        perform: Callable[[Operation, Sequence[object]], Coroutine[Any, Any, Reply]],
        nodes: Callable[[], Iterable[LocalNode]],
        *,
        is_local: bool,
    ) -> None:
        self._perform = perform
        self._nodes = nodes
        self.is_local = is_local
        self.tasks: set[asyncio.Task[Reply]] = set()
        """The operations that are under way."""

    def perform(self, operation: Operation, arguments: Sequence[object]) -> Reply:
        return at_once(self._reply(operation, arguments))

    def begin(
        self,
        asking: Client,
        operation: Operation,
        arguments: Sequence[object],
        done: Callable[[Reply], object],
    ) -> None:
        release = self._keep(asking) if operation in ("reset", "restore") else None

        def finished(task: asyncio.Task[Reply]) -> None:
            self.tasks.discard(task)
            if task.cancelled():
                return
            reply: Reply = NO_REPLY
            try:
                reply = task.result()  # A bug goes to the handler of the event loop.
            finally:
                if release is not None:
                    release(reply)
                done(reply)

        task = asyncio.ensure_future(self._reply(operation, arguments))
        self.tasks.add(task)
        task.add_done_callback(finished)

    async def _reply(self, operation: Operation, arguments: Sequence[object]) -> Reply:
        try:
            result = await self._perform(operation, arguments)
        except CommandError as error:
            return error.drop_frames()
        return OK if result is None else result

    def _keep(self, asking: Client) -> Callable[[Reply], None]:
        """Keep a client connected while its server starts again. Returns the function that replies then."""
        from pyredis_cluster.deployment.control.kept_connection import KeptConnection

        assert isinstance(asking, Session)
        node = next(each for each in self._nodes() if each.is_up and each.server.state is asking.server)
        kept = KeptConnection(node.server, asking)

        def release(reply: Reply) -> None:
            # A node that was added after the start is gone now. Its client then moves to the first node.
            running = [each for each in (node, *self._nodes()) if each.is_up]
            kept.release(running[0].server if running else None, reply)

        return release

    def cancel(self) -> None:
        """End all operations without a reply, because the nodes end."""
        for task in self.tasks:
            task.cancel()
