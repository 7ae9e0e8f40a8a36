"""The HTTP server of the live page, with tabs that only echo their messages."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from urllib.parse import urlsplit

import pytest

from pyredis_cluster.cli.web.event_stream import Channel
from pyredis_cluster.cli.web.server import serve_site
from tests.support.page_client import Tab


class Site:
    """A server with one open tab. After the message `stall`, a tab reads no more."""

    web: str
    tab: Tab

    def __init__(self) -> None:
        self.closed_tabs: asyncio.Queue[Channel] = asyncio.Queue()

    async def attend(self, channel: Channel) -> None:
        try:
            while (message := await channel.received.get()) != b"stall":
                await channel.send(message.decode())
            await asyncio.Event().wait()
        finally:
            self.closed_tabs.put_nowait(channel)

    async def send(self, data: bytes) -> int:
        """The status of the response to these bytes."""
        address = urlsplit(self.web)
        reader, writer = await asyncio.open_connection(address.hostname, address.port)
        with contextlib.closing(writer):
            writer.write(data)
            return int((await reader.readline()).split()[1])

    async def status(self, method: str, path: str, body: str = "", **headers: str) -> int:
        fields = {"Host": urlsplit(self.web).netloc, "Content-Length": len(body)} | headers
        lines = [f"{name.replace('_', '-')}: {value}" for name, value in fields.items()]
        return await self.send("\r\n".join([f"{method} {path} HTTP/1.1", *lines, "", body]).encode())

    async def post(self, verb: str, body: str = "") -> int:
        return await asyncio.to_thread(self.tab.post, verb, body)

    async def assert_nothing_was_delivered(self) -> None:
        assert await self.post("ask", "first") == 202
        assert await asyncio.to_thread(self.tab.receive) == "first\n"


@pytest.fixture
async def site() -> AsyncIterator[Site]:
    site = Site()
    async with serve_site(site.attend) as site.web:
        with contextlib.closing(await asyncio.to_thread(Tab, site.web)) as site.tab:
            yield site


async def test_the_web_server_serves_the_page_at_its_url_and_no_files_outside_it(site: Site) -> None:
    _, host, home, _, _ = urlsplit(site.web)
    assert host.startswith("127.0.0.1:")
    assert await site.status("GET", home, Host=host.replace("127.0.0.1", "localhost")) == 200
    assert await site.status("GET", home, Sec_Fetch_Site="cross-site") == 200  # a link
    assert await site.status("GET", f"{home}main.js?1", Origin=f"http://{host}") == 200
    assert await site.status("GET", home.rstrip("/")) == 302
    assert await site.status("GET", f"{home}../server.py") == 404


async def test_http_requests_without_the_secret_url_path_get_403(site: Site) -> None:
    _, host, home, _, _ = urlsplit(site.web)
    for wrong in ("/", f"{home[:-2]}/", f"{home[:-1]}x/"):
        for path in (wrong, f"{wrong}main.js", f"{wrong}streams/new"):
            assert await site.status("GET", path) == 403
        ask = f"{site.tab.path}/ask".replace(home, wrong)
        assert await site.status("POST", ask, Origin=f"http://{host}") == 403
    await site.assert_nothing_was_delivered()


async def test_http_requests_from_another_origin_or_for_another_host_get_403(site: Site) -> None:
    _, host, home, _, _ = urlsplit(site.web)
    ask, stream = f"{site.tab.path}/ask", f"{home}streams/new"
    for method, path in (("GET", home), ("GET", stream), ("POST", ask), ("OPTIONS", ask)):
        for other in (host.replace("127.0.0.1", "other.example"), "127.0.0.1:1", "127.0.0.1"):
            assert await site.status(method, path, Host=other) == 403
            assert await site.status(method, path, Host=other, Origin=f"http://{other}") == 403
            assert await site.status(method, path, Origin=f"http://{other}") == 403
        assert await site.status(method, path, Origin="null") == 403
    assert await site.status("POST", ask) == 403
    assert await site.status("GET", ask) == 404
    for relation in ("cross-site", "same-site"):
        assert await site.status("GET", stream, Sec_Fetch_Site=relation) == 403
    await site.assert_nothing_was_delivered()


async def test_invalid_http_requests_get_an_error_status_and_leave_the_browser_tab_open(site: Site) -> None:
    _, host, home, _, _ = urlsplit(site.web)
    assert await site.send(b"*1\r\n$4\r\nPING\r\n\r\n") == 400
    assert await site.status("HEAD", home) == 404
    assert await site.status("GET", site.tab.path.removesuffix("/tab")) == 409
    assert await site.status("POST", f"{home}streams/new/tab/open", Origin=f"http://{host}") == 404
    assert await site.post("open") == 409
    assert await site.post("ask", "x" * 1_000_000) == 413
    await site.assert_nothing_was_delivered()


async def test_a_message_for_a_browser_tab_gets_429_when_the_queue_of_the_tab_is_full(site: Site) -> None:
    assert [await site.post("ask", "stall") for _ in range(34)] == [202] * 33 + [429]


async def test_requests_for_a_browser_tab_get_404_after_the_tab_or_its_event_stream_is_closed(
    site: Site,
) -> None:
    assert await site.post("close") == 202
    await asyncio.wait_for(site.closed_tabs.get(), 30)
    assert await site.post("ask") == await site.post("close") == 404
    assert await site.post("open") == 202
    site.tab.close()
    await asyncio.wait_for(site.closed_tabs.get(), 30)
    assert await site.post("open") == 404
