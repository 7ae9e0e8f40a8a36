"""Passes the signals that ask a program to stop, such as SIGTERM, to a callback in its event loop."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Iterable

ENDING = ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK")
"""The signals that ask a program to stop: Ctrl-C, `kill`, a closed terminal, and Ctrl-Break on Windows."""


def handle_ending_signals(received: Callable[[str], object], names: Iterable[str] = ENDING) -> None:
    """Install handlers that call `received` with the signal's name, for each signal in `names`.

    `received` runs in the current event loop. Signals that the platform lacks are skipped. SIGPIPE is ignored
    from now on.
    """
    loop = asyncio.get_running_loop()
    for name in names:
        number = getattr(signal, name, None)
        # A program started by `nohup` ignores SIGHUP, and has to go on ignoring it.
        if number is None or (signal.getsignal(number) is signal.SIG_IGN and name == "SIGHUP"):
            continue
        try:
            loop.add_signal_handler(number, received, name)
        except NotImplementedError:  # on Windows
            signal.signal(number, lambda *_, name=name: loop.call_soon_threadsafe(received, name))
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
