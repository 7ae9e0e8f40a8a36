"""Calls functions in another process of this program, over a pair of pipes that nobody else has."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import itertools
import pickle
import threading
import traceback
from collections.abc import Callable
from typing import IO, Any

from pyredis_cluster.server.errors import StateError


class Channel:
    """One end. Each has a `subject`, which is the first argument of the functions that the other one calls.

    Both streams are buffered. A thread reads `incoming`, because not every event loop can watch a pipe. At
    its end, the thread calls `closed`, and all calls fail with StateError and the text that this returns.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        incoming: IO[bytes],
        outgoing: IO[bytes],
        subject: object,
        closed: Callable[[], str],
    ) -> None:
        self._loop = loop
        self._outgoing = outgoing
        self._subject = subject
        self._numbers = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self.ended: asyncio.Future[str] = self._loop.create_future()
        """Gets the text that `closed` has returned."""
        threading.Thread(target=self._read, args=(incoming, closed), daemon=True).start()

    async def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function there, await its result if necessary, and return that, or raise its exception."""
        if self.ended.done():
            raise StateError(self.ended.result())
        number = next(self._numbers)
        result = self._waiting[number] = self._loop.create_future()
        self._send(number, function, arguments)
        try:
            return await result
        finally:
            del self._waiting[number]

    def tell(self, function: Callable[..., Any], *arguments: object) -> None:
        """Call a function there, without waiting for it."""
        self._send(0, function, arguments)

    def _send(self, number: int, function: Callable[..., Any] | None, content: object) -> None:
        """Send a call, or without a function the outcome of one."""
        data = pickle.dumps((number, function, content))
        with contextlib.suppress(OSError, ValueError):  # The other process has ended, as `_read` notices.
            self._outgoing.write(data)
            self._outgoing.flush()

    def _read(self, incoming: IO[bytes], closed: Callable[[], str]) -> None:
        # `call_soon_threadsafe` raises RuntimeError if this process is ending, and has closed its event loop.
        with contextlib.suppress(RuntimeError):
            with contextlib.suppress(EOFError, OSError, pickle.UnpicklingError), incoming:
                while True:
                    self._loop.call_soon_threadsafe(self._take, *pickle.load(incoming))
            self._loop.call_soon_threadsafe(self._end, closed())

    def _take(self, number: int, function: Callable[..., Any] | None, content: Any) -> None:
        if function is not None:
            task = self._loop.create_task(self._answer(number, function, content))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif (waiting := self._waiting.get(number)) is not None and not waiting.done():
            result, error = content
            waiting.set_result(result) if error is None else waiting.set_exception(error)

    async def _answer(self, number: int, function: Callable[..., Any], arguments: tuple[object, ...]) -> None:
        outcome: tuple[Any, Exception | None]
        try:
            result = function(self._subject, *arguments)
            outcome = await result if inspect.iscoroutine(result) else result, None
        except Exception as error:
            if not number:
                raise
            outcome = None, _portable(error)
        if number:
            self._send(number, None, outcome)

    def _end(self, reason: str) -> None:
        with contextlib.suppress(OSError):
            self._outgoing.close()
        self.ended.set_result(reason)
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_exception(StateError(reason))


def _portable(error: Exception) -> Exception:
    """A copy of an exception that `pickle` can restore, with its traceback as a note."""
    copied: Exception
    try:
        copied = pickle.loads(pickle.dumps(error))
    except Exception:
        copied = type(error).__mro__[1](str(error))
    copied.add_note("".join(traceback.format_exception(error)))
    return copied
