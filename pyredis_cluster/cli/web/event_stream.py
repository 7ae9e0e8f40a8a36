"""The server-sent events of one browser, which all of its tabs share.

A browser opens at most six connections to a server. With a stream for each tab, the sixth tab would block
all requests. For the same reason no POST waits for its answer, which comes as an event.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from http import HTTPStatus
from typing import Final

from pyredis_cluster.cli.web.exchange import Exchange, HttpError

_MAX_QUEUED_MESSAGES: Final = 32


class Channel:
    """The two-way link with one browser tab. `send` sends it an event, and `received` queues its requests."""

    def __init__(self, tab: str, exchange: Exchange) -> None:
        self._tab = tab
        self._exchange = exchange
        self.received: asyncio.Queue[bytes] = asyncio.Queue(_MAX_QUEUED_MESSAGES)

    async def send(self, line: str) -> None:
        """Send `line` to the tab as a server-sent event. Waits if the browser reads too slowly."""
        await self._exchange.write(f"event: {self._tab}\ndata: {line}\n\n".encode())


Attend = Callable[[Channel], Coroutine[None, None, None]]
"""A coroutine function that serves one tab through its channel. It is cancelled when the tab is closed."""


class EventStream:
    """One browser's server-sent events response, which stays open and serves all its tabs."""

    def __init__(self, exchange: Exchange, attend: Attend) -> None:
        self._exchange = exchange
        self._serve_tab = attend
        self._channels: dict[str, Channel] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Start the response, and wait until the browser disconnects. Then stop serving all its tabs."""
        self._exchange.start_response(HTTPStatus.OK, "text/event-stream", {})
        try:
            # Firefox reports a stream as open only when its body begins.
            await self._exchange.write(b": open\n\n")
            await self._exchange.wait_closed()
        finally:
            for tab in list(self._channels):
                self.close_tab(tab)

    def open_tab(self, tab: str) -> None:
        """Start to serve a tab. Raises HttpError if it is open already."""
        if tab in self._channels:
            raise HttpError(
                HTTPStatus.CONFLICT,
                "This browser tab is already connected to pyredis-cluster. Reload the page.",
            )
        self._channels[tab] = Channel(tab, self._exchange)
        self._tasks[tab] = asyncio.create_task(self._serve_tab(self._channels[tab]))

    def deliver(self, tab: str, message: bytes) -> None:
        """Queue a message from a tab. Raises HttpError if the tab is not open, or if its queue is full."""
        self._require_open(tab)
        try:
            self._channels[tab].received.put_nowait(message)
        except asyncio.QueueFull:
            raise HttpError(
                HTTPStatus.TOO_MANY_REQUESTS,
                "Too many requests are still in progress. Wait a moment, and try again.",
            ) from None

    def close_tab(self, tab: str) -> None:
        """Stop serving a tab. Raises HttpError if it is not open."""
        self._require_open(tab)
        del self._channels[tab]
        self._tasks.pop(tab).cancel()

    def _require_open(self, tab: str) -> None:
        if tab not in self._channels:
            raise HttpError(
                HTTPStatus.NOT_FOUND,
                "This browser tab is no longer connected to pyredis-cluster. Reload the page.",
            )
