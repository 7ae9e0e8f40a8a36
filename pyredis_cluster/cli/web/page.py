"""Runs the live page in the current event loop."""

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

_FRAME_INTERVAL_S: Final = 0.2
_INTERVAL_WITHOUT_TABS_S: Final = 1.0
_MAX_CPU_SHARE: Final = 0.03
"""The share of this thread's time that building frames may take. With many nodes, frames come less often."""


@contextlib.asynccontextmanager
async def serve_live_page(watched: WatchedNodes) -> AsyncIterator[str]:
    """Serve the live web page of the `watched` nodes during the with-block, and yield its URL.

    Raises OSError if the web server cannot listen.
    """
    state = PageState(watched)
    tabs: set[BrowserTab] = set()
    frame_requested = asyncio.Event()

    async def serve_tab(channel: Channel) -> None:
        tab = BrowserTab(state, channel, frame_requested.set)
        tabs.add(tab)
        frame_requested.set()
        try:
            await tab.attend()
        finally:
            tabs.remove(tab)

    async def draw_frames() -> None:
        """Refresh the state of the nodes and give each tab a new frame, at intervals or on request."""
        while True:
            start_cpu_s = time.thread_time()
            state.look(is_watched=bool(tabs))
            for tab in tabs:
                tab.draw()
            used_cpu_s = time.thread_time() - start_cpu_s
            interval_s = _FRAME_INTERVAL_S if tabs else _INTERVAL_WITHOUT_TABS_S
            pause_s = state.interval_s = max(used_cpu_s / _MAX_CPU_SHARE, interval_s)
            frame_requested.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(frame_requested.wait(), pause_s)

    drawing = asyncio.create_task(draw_frames())
    drawing.add_done_callback(_report_failure)
    try:
        async with serve_site(serve_tab) as address:
            yield address
    finally:
        drawing.cancel()
        await state.close()


def _report_failure(task: asyncio.Task[None]) -> None:
    """Re-raise the exception of a failed task, so that the event loop logs it."""
    if not task.cancelled():
        task.result()
