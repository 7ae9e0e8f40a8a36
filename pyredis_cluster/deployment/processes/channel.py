"""Calls functions in another process of this program, over a private pair of pipes."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import itertools
import pickle
import threading
import traceback
from collections.abc import Callable
from typing import IO, Any, Final

from pyredis_cluster.server.errors import StateError

_NO_REPLY_WANTED: Final = 0
"""The number of a call whose outcome is not sent back. Other calls are numbered from 1."""


class Channel:
    """One end of a two-way channel, over which two processes call each other's functions.

    Each function that the other end calls here gets `subject` as its first argument.

    `incoming` and `outgoing` must be buffered streams. A thread reads `incoming`, because not every event
    loop can watch a pipe. When that stream ends, the thread calls `closed`, which returns an error message.
    All pending and later calls then raise StateError with this message.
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
        self._call_numbers = itertools.count(1)
        self._pending_calls: dict[int, asyncio.Future[Any]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self.ended: asyncio.Future[str] = self._loop.create_future()
        """Completes when the channel closes. Its result is the message that `closed` has returned."""
        threading.Thread(target=self._read_messages, args=(incoming, closed), daemon=True).start()

    async def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function in the other process, and return its result or raise its exception."""
        if self.ended.done():
            raise StateError(self.ended.result())
        number = next(self._call_numbers)
        result = self._pending_calls[number] = self._loop.create_future()
        self._send(number, function, arguments)
        try:
            return await result
        finally:
            del self._pending_calls[number]

    def tell(self, function: Callable[..., Any], *arguments: object) -> None:
        """Call a function in the other process, without waiting for the result."""
        self._send(_NO_REPLY_WANTED, function, arguments)

    def _send(self, number: int, function: Callable[..., Any] | None, content: object) -> None:
        """Send a call with its arguments, or, if `function` is None, the outcome of call `number`."""
        data = pickle.dumps((number, function, content))
        # Writing fails if the other process has ended, which `_read_messages` notices and reports.
        with contextlib.suppress(OSError, ValueError):
            self._outgoing.write(data)
            self._outgoing.flush()

    def _read_messages(self, incoming: IO[bytes], closed: Callable[[], str]) -> None:
        """Pass each incoming message to the event loop until the stream ends. This runs in its own thread."""
        # `call_soon_threadsafe` raises RuntimeError if this process is ending, and has closed its event loop.
        with contextlib.suppress(RuntimeError):
            with contextlib.suppress(EOFError, OSError, pickle.UnpicklingError), incoming:
                while True:
                    self._loop.call_soon_threadsafe(self._handle_message, *pickle.load(incoming))
            self._loop.call_soon_threadsafe(self._close, closed())

    def _handle_message(self, number: int, function: Callable[..., Any] | None, content: Any) -> None:
        """Start an incoming call, or deliver the outcome of one of our own calls."""
        if function is not None:
            task = self._loop.create_task(self._run_call(number, function, content))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif (future := self._pending_calls.get(number)) is not None and not future.done():
            result, error = content
            if error is None:
                future.set_result(result)
            else:
                future.set_exception(error)

    async def _run_call(
        self, number: int, function: Callable[..., Any], arguments: tuple[object, ...]
    ) -> None:
        """Run a call from the other process, and send back its result or exception if the caller waits."""
        outcome: tuple[Any, Exception | None]
        try:
            result = function(self._subject, *arguments)
            if inspect.iscoroutine(result):
                result = await result
            outcome = result, None
        except Exception as error:
            if number == _NO_REPLY_WANTED:
                raise
            outcome = None, _make_picklable(error)
        if number != _NO_REPLY_WANTED:
            self._send(number, None, outcome)

    def _close(self, reason: str) -> None:
        """Close the channel, and fail all pending calls with `reason`."""
        with contextlib.suppress(OSError):
            self._outgoing.close()
        self.ended.set_result(reason)
        for future in self._pending_calls.values():
            if not future.done():
                future.set_exception(StateError(reason))


def _make_picklable(error: Exception) -> Exception:
    """Return a copy of an exception that `pickle` can restore, with its traceback as a note."""
    copied: Exception
    try:
        copied = pickle.loads(pickle.dumps(error))
    except Exception:
        base_class = type(error).__mro__[1]
        copied = base_class(str(error))
    copied.add_note("".join(traceback.format_exception(error)))
    return copied
