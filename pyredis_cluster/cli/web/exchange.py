"""HTTP/1.1 with h11: one request and its response on each connection."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

import h11

_MAX_BODY_BYTES: Final = 64 << 10
_READ_BYTES: Final = 16 << 10
_REQUEST_LIMIT_S: Final = 10.0
"""The time limit for a request to arrive. Browsers open some connections that they never use."""
_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self';"
        " base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
    "Connection": "close",
}


class HttpError(Exception):
    """Raised to refuse a request with the HTTP `status`. The message becomes the body of the response."""

    def __init__(self, status: HTTPStatus, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True, slots=True)
class Request:
    """A whole request. Header names are in lower case, and repeated headers are joined by commas."""

    method: str
    path: str
    headers: Mapping[str, str]
    body: bytes


class Exchange:
    """One HTTP request and its response, on a connection to the local `port`.

    Data that is written after the client has disconnected is dropped.
    """

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._http = h11.Connection(h11.SERVER)
        self._wants_body = True
        self.port: int = writer.get_extra_info("sockname")[1]

    async def read_request(self) -> Request:
        """Read the whole request.

        Raises HttpError if it is invalid or too large, and OSError if the client disconnects or takes too
        long.
        """
        async with asyncio.timeout(_REQUEST_LIMIT_S):
            head = await self._read_event()
            if not isinstance(head, h11.Request):
                raise ConnectionResetError
            self._wants_body = head.method != b"HEAD"
            body = await self._read_body()
        headers: dict[str, str] = {}
        for raw_name, raw_value in head.headers:
            name, value = raw_name.decode(), raw_value.decode("latin-1")
            headers[name] = f"{headers[name]}, {value}" if name in headers else value
        path = head.target.decode("latin-1").partition("?")[0]
        return Request(head.method.decode(), path, headers, body)

    async def respond(
        self, status: HTTPStatus, body: bytes = b"", content_type: str = "text/plain", **headers: str
    ) -> None:
        """Send a whole response."""
        self.start_response(status, content_type, {"Content-Length": str(len(body)), **headers})
        if self._wants_body:
            await self.write(body)

    def start_response(self, status: HTTPStatus, content_type: str, headers: Mapping[str, str]) -> None:
        """Send the status and the headers. `write` sends the body."""
        fields = {**_HEADERS, "Content-Type": f"{content_type}; charset=utf-8", **headers}
        self._send(h11.Response(status_code=status.value, reason=status.phrase, headers=list(fields.items())))

    async def write(self, data: bytes) -> None:
        """Send a part of the body. Waits if the client reads too slowly."""
        self._send(h11.Data(data=data))
        with contextlib.suppress(OSError):
            await self._writer.drain()

    async def wait_closed(self) -> None:
        """Wait until the client disconnects, and discard anything that it sends."""
        with contextlib.suppress(OSError):
            while await self._reader.read(_READ_BYTES):
                pass

    async def _read_body(self) -> bytes:
        body = bytearray()
        while isinstance(event := await self._read_event(), h11.Data):
            body += event.data
            if len(body) > _MAX_BODY_BYTES:
                message = f"A request may have at most {_MAX_BODY_BYTES >> 10} KiB."
                raise HttpError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, message)
        return bytes(body)

    async def _read_event(self) -> object:
        """Return h11's next event, such as the request head or a piece of the body, reading as needed."""
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                self._http.receive_data(await self._reader.read(_READ_BYTES))
        except h11.RemoteProtocolError as error:
            raise HttpError(HTTPStatus.BAD_REQUEST, f"This is not valid HTTP: {error}") from None
        return event

    def _send(self, event: h11.Response | h11.Data) -> None:
        if not self._writer.is_closing():  # uvloop would raise an error.
            self._writer.write(self._http.send(event) or b"")


@contextlib.asynccontextmanager
async def serve_http(host: str, answer: Callable[[Request, Exchange], Awaitable[None]]) -> AsyncIterator[int]:
    """Run an HTTP server on a free port of `host` during the with-block, and yield that port.

    `answer` is called for each request. It sends the response, or raises HttpError. Raises OSError if the
    server cannot listen.
    """
    writers: dict[asyncio.Task[None], asyncio.StreamWriter] = {}

    async def serve(exchange: Exchange) -> None:
        try:
            await answer(await exchange.read_request(), exchange)
        except HttpError as error:
            await exchange.respond(error.status, f"{error}\n".encode())
            # Closing with a part of the request unread would reset the connection, and lose the response.
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(exchange.wait_closed(), _REQUEST_LIMIT_S)
        except OSError:
            pass

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if not server.is_serving():
            writer.close()
            return
        task = asyncio.create_task(serve(Exchange(reader, writer)))
        writers[task] = writer
        task.add_done_callback(lambda done: writers.pop(done).close())

    server = await asyncio.start_server(accept, host, 0, start_serving=False)
    await server.start_serving()
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        server.close()
        for task, writer in writers.items():
            writer.transport.abort()
            task.cancel()
        await asyncio.gather(*writers, return_exceptions=True)
