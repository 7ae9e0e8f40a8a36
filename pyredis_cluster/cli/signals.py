"""Handles the signals that ask a program to end, in its event loop."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Iterable

ENDING = ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK")
"""Ctrl-C, `kill`, the end of the terminal, and Ctrl-Break on Windows."""


def handle_ending_signals(received: Callable[[str], object], names: Iterable[str] = ENDING) -> None:
    """Call `received` in the running event loop with the name of each signal in `names` that arrives.

    Signals that the platform lacks are left out. SIGPIPE is ignored from now on.
    """
    loop = asyncio.get_running_loop()
    for name in names:
        number = getattr(signal, name, None)
        # A program started by `nohup` ignores SIGHUP, and has to go on ignoring it.
        if number is None or (signal.getsignal(number) is signal.SIG_IGN and name == "SIGHUP"):
            continue
        try:
            loop.add_signal_handler(number, received, name)
        except NotImplementedError:
            signal.signal(number, lambda *_, name=name: loop.call_soon_threadsafe(received, name))
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
