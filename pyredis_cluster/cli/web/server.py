"""Serves the files of the page and its WebSocket: on loopback, and only to those who know the secret."""

from __future__ import annotations

import contextlib
import hmac
import logging
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from http import HTTPStatus
from importlib import resources
from typing import Final

from websockets.asyncio.server import ServerConnection, serve
from websockets.datastructures import Headers
from websockets.http11 import Request, Response

_HOST: Final = "127.0.0.1"
_SOCKET: Final = "socket"
_MOST_REQUEST_BYTES: Final = 64 << 10
_CLOSE_S: Final = 0.5
# The table is our own, because on Windows `mimetypes` follows the registry, which may be wrong.
_TYPES: Final = {"html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}
_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self';"
        " base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
    "Connection": "close",
}


@contextlib.asynccontextmanager
async def serving(attend: Callable[[ServerConnection], Awaitable[None]]) -> AsyncIterator[str]:
    """Serve on a free port during the block, and yield the page's address. Raises OSError.

    `attend` is called with the WebSocket of each page that is opened.
    """
    secret = secrets.token_urlsafe(16)
    folder = resources.files(__package__).joinpath("static")
    files = {each.name: each.read_bytes() for each in folder.iterdir() if each.is_file()}

    def answer(connection: ServerConnection, request: Request) -> Response | None:
        given, slash, name = request.path.partition("?")[0].removeprefix("/").partition("/")
        if not _is_own(request.headers, connection.local_address[1], needs_origin=name == _SOCKET):
            return _response(HTTPStatus.FORBIDDEN, b"This page answers only under its own address.\n")
        if not hmac.compare_digest(given.encode("utf-8", "replace"), secret.encode()):
            return _response(HTTPStatus.FORBIDDEN, b"Open the whole address that pyredis-cluster printed.\n")
        if not slash:
            return _response(HTTPStatus.FOUND, b"", Location=f"/{secret}/")
        if name == _SOCKET:
            return None
        name = name or "index.html"
        if name not in files:
            return _response(HTTPStatus.NOT_FOUND, b"There is no such file.\n")
        return _response(HTTPStatus.OK, files[name], _TYPES.get(name.rpartition(".")[2], "text/plain"))

    # Browsers open connections that they never use, for which the library would log errors.
    silent = logging.Logger(__name__, logging.CRITICAL)
    async with serve(
        attend,
        _HOST,
        0,
        process_request=answer,
        compression=None,
        max_size=_MOST_REQUEST_BYTES,
        open_timeout=_CLOSE_S * 4,
        close_timeout=_CLOSE_S,
        server_header=None,
        logger=silent,
    ) as server:
        yield f"http://{_HOST}:{next(iter(server.sockets)).getsockname()[1]}/{secret}/"


def _is_own(headers: Headers, port: int, *, needs_origin: bool) -> bool:
    """Whether a request is meant for this server (Host), and does not come from another page (Origin)."""
    hosts, origins = headers.get_all("Host"), headers.get_all("Origin")
    if hosts not in ([f"{_HOST}:{port}"], [f"localhost:{port}"]):
        return False
    return origins == [f"http://{hosts[0]}"] or not (origins or needs_origin)


def _response(status: HTTPStatus, body: bytes, kind: str = "text/plain", **more: str) -> Response:
    content = {"Content-Type": f"{kind}; charset=utf-8", "Content-Length": str(len(body))}
    return Response(status, status.phrase, Headers(_HEADERS | content | more), body)
