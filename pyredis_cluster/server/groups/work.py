"""Operations that a command has begun, and whose reply comes later."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, OK, Reply
from pyredis_cluster.server.errors import StartError

_NOT_STARTED = CommandError("ERR the node cannot be started: its log says why")


class Work:
    """The operations that are under way for the command FAULT."""

    def __init__(self) -> None:
        self.tasks: set[asyncio.Task[Reply]] = set()

    def begin(self, operation: Coroutine[Any, Any, Reply], done: Callable[[Reply], object]) -> None:
        """Run `operation`, and call `done` with its result: OK for None, or an error reply if it fails.

        After a bug, `done` gets NO_REPLY, and the exception goes to the handler of the event loop.
        """

        def finished(task: asyncio.Task[Reply]) -> None:
            self.tasks.discard(task)
            if task.cancelled():
                return
            reply: Reply = NO_REPLY
            try:
                reply = _reply_of(task)
            finally:
                done(reply)

        task = asyncio.ensure_future(operation)
        self.tasks.add(task)
        task.add_done_callback(finished)

    def cancel(self) -> None:
        """End all operations without a reply, because the servers end."""
        for task in self.tasks:
            task.cancel()


def _reply_of(task: asyncio.Task[Reply]) -> Reply:
    try:
        result = task.result()
    except CommandError as error:
        return error.drop_frames()
    except StartError:
        return _NOT_STARTED
    except (RuntimeError, OSError) as error:
        return CommandError(f"ERR {error}")
    return OK if result is None else result
