"""Passes the signals that ask a program to stop, such as SIGTERM, to a callback in its event loop."""

from __future__ import annotations

import asyncio
import math
import signal
import sys
import time
from collections.abc import Callable, Collection

from pyredis_cluster.cli.windows_console import handle_closed_console

ENDING = ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK")
"""The signals that ask a program to stop: Ctrl-C, `kill`, a closed terminal, and Ctrl-Break on Windows.

A closed console of Windows counts as Ctrl-Break.
"""

SAME_INTERRUPT_S = 0.5
"""A SIGINT within this many seconds of a Ctrl-C belongs to the same key press.

The terminal signals all foreground processes, and launchers such as npm also pass their signal on.
"""


def handle_ending_signals(
    received: Callable[[str], object],
    names: Collection[str] = ENDING,
    *,
    on_interrupt: Callable[[], object] | None = None,
) -> None:
    """Install handlers that call `received` with the signal's name, for each signal in `names`.

    `received` runs in the current event loop. A Ctrl-C that is delivered several times counts once. It first
    calls `on_interrupt`, even while the loop is busy. Signals that the platform lacks are skipped. SIGPIPE is
    ignored from now on.
    """
    loop = asyncio.get_running_loop()
    last_interrupt_s = -math.inf

    def handle_interrupt(*_: object) -> None:
        nonlocal last_interrupt_s
        now_s = time.monotonic()
        if now_s - last_interrupt_s < SAME_INTERRUPT_S:
            return
        last_interrupt_s = now_s
        if loop.is_closed():
            raise KeyboardInterrupt
        if on_interrupt is not None:
            on_interrupt()
        loop.call_soon_threadsafe(received, "SIGINT")

    for name in names:
        if name == "SIGINT":
            # A handler of the loop would run only after a long save, and could not tell when the signal came.
            signal.signal(signal.SIGINT, handle_interrupt)
            continue
        number = getattr(signal, name, None)
        # A program started by `nohup` ignores SIGHUP, and has to go on ignoring it.
        if number is None or (signal.getsignal(number) is signal.SIG_IGN and name == "SIGHUP"):
            continue
        try:
            loop.add_signal_handler(number, received, name)
        except NotImplementedError:  # on Windows
            signal.signal(number, lambda *_, name=name: loop.call_soon_threadsafe(received, name))
    if sys.platform == "win32":
        # If the loop's wakeup socket is busy when a signal comes, Python prints a traceback. Nothing is lost,
        # because the loop is already being woken, and these handlers do not read that socket.
        wakeup_fd = signal.set_wakeup_fd(-1)
        signal.set_wakeup_fd(wakeup_fd, warn_on_full_buffer=False)
        if "SIGBREAK" in names:
            handle_closed_console(lambda: loop.call_soon_threadsafe(received, "SIGBREAK"))
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
