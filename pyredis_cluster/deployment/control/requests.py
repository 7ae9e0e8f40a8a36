"""Receives the FAULT requests of the nodes in this process, and replies when the operation is complete."""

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


class ControlRequests(Control):
    """Passes FAULT operations to the deployment, and returns their replies to the clients.

    `perform` is a function that calls `FaultOperations.perform`, in this process or in another one. `nodes`
    is a function that returns the nodes of this process. `is_local` says whether all nodes run in this
    process.
    """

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
        """Run an operation that never has to wait, and return its reply."""
        return at_once(self._run_operation(operation, arguments))

    def begin(
        self,
        asking: Client,
        operation: Operation,
        arguments: Sequence[object],
        done: Callable[[Reply], object],
    ) -> None:
        """Start an operation for the client `asking`, and call `done` with the reply when it is complete."""
        # These two operations may restart the server to which the client is connected.
        release = self._keep_connected(asking) if operation in ("reset", "restore") else None

        def send_reply(task: asyncio.Task[Reply]) -> None:
            self.tasks.discard(task)
            if task.cancelled():
                return
            reply: Reply = NO_REPLY
            try:
                reply = task.result()  # If this raises, it is a bug, which the event loop reports.
            finally:
                if release is not None:
                    release(reply)
                done(reply)

        task = asyncio.ensure_future(self._run_operation(operation, arguments))
        self.tasks.add(task)
        task.add_done_callback(send_reply)

    async def _run_operation(self, operation: Operation, arguments: Sequence[object]) -> Reply:
        """Run an operation, and return its result or its CommandError as a reply."""
        try:
            result = await self._perform(operation, arguments)
        except CommandError as error:
            return error.drop_frames()
        return OK if result is None else result

    def _keep_connected(self, client: Client) -> Callable[[Reply], None]:
        """Keep a client connected while its server restarts. Return a function that sends it the reply."""
        from pyredis_cluster.deployment.control.kept_connection import KeptConnection

        assert isinstance(client, Session)
        node = next(
            candidate
            for candidate in self._nodes()
            if candidate.is_up and candidate.server.state is client.server
        )
        kept = KeptConnection(node.server, client)

        def release(reply: Reply) -> None:
            # A node that was added after the start is gone now. Its client then moves to the first node.
            running = [candidate for candidate in (node, *self._nodes()) if candidate.is_up]
            kept.release(running[0].server if running else None, reply)

        return release

    def cancel(self) -> None:
        """Cancel all running operations without a reply. Call this when the nodes are stopped."""
        for task in self.tasks:
            task.cancel()
