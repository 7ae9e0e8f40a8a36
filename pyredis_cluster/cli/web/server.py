"""Serves the page on the loopback address, under a URL that contains a random secret.

These paths follow `/SECRET/`. The browser chooses the names of its stream and its tabs.

    GET   FILE                       a file of `static/`
    GET   streams/STREAM             the server-sent events for all tabs of a browser
    POST  streams/STREAM/TAB/open    starts the frames for a tab
    POST  streams/STREAM/TAB/ask     a request of that tab, whose answer comes as an event
    POST  streams/STREAM/TAB/close   stops the frames
"""

from __future__ import annotations

import contextlib
import hmac
import re
import secrets
from collections.abc import AsyncIterator
from http import HTTPStatus
from importlib import resources
from typing import Final

from pyredis_cluster.cli.web.event_stream import Attend, EventStream
from pyredis_cluster.cli.web.exchange import Exchange, HttpError, Request, serve_http

_HOST: Final = "127.0.0.1"
_STREAM_PATH: Final = re.compile(r"streams/([\w-]+)", re.ASCII)
_TAB_PATH: Final = re.compile(r"streams/([\w-]+)/([\w-]+)/(open|ask|close)", re.ASCII)
# The table is our own, because on Windows `mimetypes` follows the registry, which may be wrong.
_CONTENT_TYPES: Final = {
    "html": "text/html",
    "css": "text/css",
    "js": "text/javascript",
    "svg": "image/svg+xml",
}


@contextlib.asynccontextmanager
async def serve_site(attend: Attend) -> AsyncIterator[str]:
    """Run the page's web server on a free port during the with-block, and yield the page's URL.

    `attend` is called with the channel of each tab that is opened, and serves that tab. Raises OSError.
    """
    secret = secrets.token_urlsafe(16)
    async with serve_http(_HOST, _Site(secret, attend).answer) as port:
        yield f"http://{_HOST}:{port}/{secret}/"


class _Site:
    """Routes the page's HTTP requests to static files, event streams and tabs."""

    def __init__(self, secret: str, attend: Attend) -> None:
        self._secret = secret
        self._serve_tab = attend
        folder = resources.files(__package__).joinpath("static")
        self._files = {file.name: file.read_bytes() for file in folder.iterdir() if file.is_file()}
        self._streams: dict[str, EventStream] = {}

    async def answer(self, request: Request, exchange: Exchange) -> None:
        """Check a request's origin and secret, and respond according to its path. Raises HttpError."""
        given_secret, slash, path = request.path.removeprefix("/").partition("/")
        if not _is_same_origin(request, exchange.port, is_home=not path):
            raise HttpError(
                HTTPStatus.FORBIDDEN, "Wrong host or origin. Open the exact URL that pyredis-cluster printed."
            )
        if not hmac.compare_digest(given_secret.encode(), self._secret.encode()):
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "The access token is missing or wrong. Open the full URL that pyredis-cluster printed.",
            )
        if request.method == "POST" and (match := _TAB_PATH.fullmatch(path)):
            stream_name, tab, verb = match.groups()
            self._handle_tab_post(stream_name, tab, verb, request.body)
            await exchange.respond(HTTPStatus.ACCEPTED)
        elif request.method != "GET":
            raise HttpError(HTTPStatus.NOT_FOUND, f"This URL does not accept {request.method} requests.")
        elif not slash:
            await exchange.respond(HTTPStatus.FOUND, Location=f"/{self._secret}/")
        elif match := _STREAM_PATH.fullmatch(path):
            await self._run_stream(match[1], exchange)
        else:
            await self._send_file(path or "index.html", exchange)

    async def _send_file(self, name: str, exchange: Exchange) -> None:
        if name not in self._files:
            raise HttpError(HTTPStatus.NOT_FOUND, "There is no such file.")
        content_type = _CONTENT_TYPES.get(name.rpartition(".")[2], "text/plain")
        await exchange.respond(HTTPStatus.OK, self._files[name], content_type)

    async def _run_stream(self, name: str, exchange: Exchange) -> None:
        """Serve a browser's event stream under `name` until the browser disconnects. Raises HttpError."""
        if name in self._streams:
            raise HttpError(
                HTTPStatus.CONFLICT, "This page is already connected to pyredis-cluster. Reload the page."
            )
        self._streams[name] = EventStream(exchange, self._serve_tab)
        try:
            await self._streams[name].run()
        finally:
            del self._streams[name]

    def _handle_tab_post(self, stream_name: str, tab: str, verb: str, body: bytes) -> None:
        """Open a tab, close it, or deliver its request, as `verb` says. Raises HttpError."""
        stream = self._streams.get(stream_name)
        if stream is None:
            raise HttpError(
                HTTPStatus.NOT_FOUND, "This page is no longer connected to pyredis-cluster. Reload the page."
            )
        if verb == "open":
            stream.open_tab(tab)
        elif verb == "ask":
            stream.deliver(tab, body)
        else:
            stream.close_tab(tab)


def _is_same_origin(request: Request, port: int, *, is_home: bool) -> bool:
    """Whether a request is meant for this server, and does not come from a page of another origin.

    `is_home` means that the request is for the page itself, to which other sites may link.
    """
    host = request.headers.get("host")
    # Check the host name against DNS rebinding, in which another site's name resolves to this address.
    if host not in (f"{_HOST}:{port}", f"localhost:{port}"):
        return False
    # Browsers send Origin with every POST, even from a form, and every GET that another site's page can read.
    if "origin" in request.headers or request.method == "POST":
        return request.headers.get("origin") == f"http://{host}"
    # Another page may link to ours, but may load no part of it. "none" stands for the address bar.
    return is_home or request.headers.get("sec-fetch-site", "none") in ("same-origin", "none")
