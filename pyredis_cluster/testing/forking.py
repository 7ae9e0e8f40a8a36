"""Pauses the servers' thread while another thread forks, until the child has closed their sockets.

Otherwise the child could inherit a socket that is not noted yet, or the lock of a half-imported module, and a
server could restart while the child still has its port.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable
from io import FileIO
from typing import Final

from pyredis_cluster.server.net.inheritance import drop_inherited, not_inherited
from pyredis_cluster.server.real_time import unpatched
from pyredis_cluster.testing.loops import current_loop

_PATIENCE_S: Final = 1
"""How long a fork waits for a busy server, and the servers for a child."""


def guard_forks(servers_loop: Callable[[], asyncio.AbstractEventLoop | None]) -> None:
    """Register hooks that pause the servers' loop during each fork. `servers_loop` returns it, or None."""
    thread_id = unpatched("_thread", "get_ident")
    write_ends: dict[int, int] = {}  # by forking thread; the loop goes on when both processes have closed it

    def before() -> None:
        loop = servers_loop()
        if loop is None or loop is current_loop():
            return
        is_blocked = unpatched("_thread", "allocate_lock")()
        is_blocked.acquire()
        with contextlib.suppress(OSError):  # There are no descriptors left.
            read_end, write_ends[thread_id()] = os.pipe()
            try:
                loop.call_soon_threadsafe(_block_until_forked, is_blocked.release, read_end)
            except RuntimeError:  # The loop has just ended.
                os.close(read_end)
            else:
                is_blocked.acquire(timeout=_PATIENCE_S)

    def in_parent() -> None:
        if thread_id() in write_ends:
            close(write_ends.pop(thread_id()))

    def in_child() -> None:
        drop_inherited()
        while write_ends:
            close(write_ends.popitem()[1])

    close = unpatched("os", "close")  # gevent would put it off
    os.register_at_fork(before=before, after_in_parent=in_parent, after_in_child=in_child)


def _block_until_forked(announce: Callable[[], None], read_end: int) -> None:
    """Call `announce`, then block until both processes have closed the pipe, or for a second."""
    with FileIO(read_end) as pipe:
        closing = unpatched("select", "poll")()
        closing.register(not_inherited(pipe))
        announce()
        closing.poll(1000 * _PATIENCE_S)
