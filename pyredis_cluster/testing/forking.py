"""Pauses the servers' thread while another thread forks, until the child has closed the servers' sockets.

Without the pause, the child could inherit a socket that is not yet registered for closing, or the lock of a
half-imported module. Also, a server could restart while the child still keeps its port open.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable
from io import FileIO
from typing import Final

from pyredis_cluster.interpreter.threads import Flag, thread_id, unpatched
from pyredis_cluster.server.net.inheritance import drop_inherited, not_inherited
from pyredis_cluster.testing.loops import current_loop

_TIMEOUT_S: Final = 1
"""How long a fork waits for the servers' loop to pause, and how long that loop then waits for the child."""


def guard_forks(servers_loop: Callable[[], asyncio.AbstractEventLoop | None]) -> None:
    """Register hooks that pause the servers' event loop during each fork.

    `servers_loop` is a function that returns this loop, or None if no servers run.
    """
    # The write end of a pipe for each thread that is forking. The servers' loop blocks on the read end, and
    # continues when both parent and child have closed the write end.
    write_ends: dict[int, int] = {}

    def before_fork() -> None:
        loop = servers_loop()
        if loop is None or loop is current_loop():
            return
        is_blocked = Flag()
        with contextlib.suppress(OSError):  # There are no descriptors left.
            read_end, write_ends[thread_id()] = os.pipe()
            try:
                loop.call_soon_threadsafe(_block_until_forked, is_blocked.set, read_end)
            except RuntimeError:  # The loop has just ended.
                os.close(read_end)
            else:
                is_blocked.wait(_TIMEOUT_S)

    def after_fork_in_parent() -> None:
        if thread_id() in write_ends:
            close(write_ends.pop(thread_id()))

    def after_fork_in_child() -> None:
        drop_inherited()
        while write_ends:
            close(write_ends.popitem()[1])

    close = unpatched("os", "close")  # gevent's version would postpone closing it.
    os.register_at_fork(
        before=before_fork, after_in_parent=after_fork_in_parent, after_in_child=after_fork_in_child
    )


def _block_until_forked(report_blocked: Callable[[], None], read_end: int) -> None:
    """Block the servers' loop until parent and child have both closed the pipe, for at most a second.

    `report_blocked` is called first, to tell the forking thread that it can go ahead.
    """
    with FileIO(read_end) as pipe:
        poller = unpatched("select", "poll")()
        poller.register(not_inherited(pipe))
        report_blocked()
        poller.poll(1000 * _TIMEOUT_S)
