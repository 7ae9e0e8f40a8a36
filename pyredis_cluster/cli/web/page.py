"""Runs the live page in the present event loop."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator
from typing import Final

from pyredis_cluster.cli.web.browser_tab import BrowserTab
from pyredis_cluster.cli.web.event_stream import Channel
from pyredis_cluster.cli.web.page_state import PageState
from pyredis_cluster.cli.web.server import serve_site
from pyredis_cluster.cli.web.watched_nodes import WatchedNodes

_FRAME_S: Final = 0.2
_UNWATCHED_S: Final = 1.0
_SHARE: Final = 0.03
"""The share of this thread's time that frames may take. With many nodes they come less often."""


@contextlib.asynccontextmanager
async def serve_live_page(watched: WatchedNodes) -> AsyncIterator[str]:
    """Serve the page during the block, and yield its address. Raises OSError."""
    state = PageState(watched)
    tabs: set[BrowserTab] = set()
    is_wanted = asyncio.Event()

    async def attend(channel: Channel) -> None:
        tabs.add(tab := BrowserTab(state, channel, is_wanted.set))
        is_wanted.set()
        try:
            await tab.attend()
        finally:
            tabs.remove(tab)

    async def draw() -> None:
        while True:
            begun_s = time.thread_time()
            state.look(is_watched=bool(tabs))
            for tab in tabs:
                tab.draw()
            rest_s = max((time.thread_time() - begun_s) / _SHARE, _FRAME_S if tabs else _UNWATCHED_S)
            is_wanted.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(is_wanted.wait(), rest_s)

    drawing = asyncio.create_task(draw())
    drawing.add_done_callback(_report_failure)
    try:
        async with serve_site(attend) as address:
            yield address
    finally:
        drawing.cancel()
        await state.close()


def _report_failure(task: asyncio.Task[None]) -> None:
    """Re-raise the exception of a failed task, so that the event loop logs it."""
    if not task.cancelled():
        task.result()
