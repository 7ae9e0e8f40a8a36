"""Reads single key presses without waiting for Enter."""

from __future__ import annotations

import contextlib
import os
import select
import sys
import time
from collections.abc import Callable, Iterator

_POLL_S = 0.1

WaitForKey = Callable[[float], str]
"""Waits for a key for at most this number of seconds. Returns the key, or an empty text if there was none."""


@contextlib.contextmanager
def pressed_keys() -> Iterator[WaitForKey]:
    """Turn off the terminal's line buffering and echo in a with-block. Yields a function that reads a key.

    Ctrl-C still interrupts the program.
    """
    if sys.stdin is None or not sys.stdin.isatty():
        yield _wait_without_terminal
        return
    try:
        import termios
        import tty
    except ImportError:
        yield _wait_on_windows
        return
    fd = sys.stdin.fileno()
    saved_attributes = termios.tcgetattr(fd)
    tty.setcbreak(fd)
    try:
        yield lambda limit_s: _wait_on_posix(fd, limit_s)
    finally:
        termios.tcsetattr(fd, termios.TCSADRAIN, saved_attributes)


def _wait_without_terminal(limit_s: float) -> str:
    time.sleep(limit_s)
    return ""


def _wait_on_posix(fd: int, limit_s: float) -> str:
    readable, _, _ = select.select([fd], [], [], limit_s)
    if not readable:
        return ""
    data = os.read(fd, 64)
    if not data:
        # The terminal was closed. End the program, as select() would report input again and again.
        raise KeyboardInterrupt
    return data.decode(errors="replace")[:1]


def _wait_on_windows(limit_s: float) -> str:
    import msvcrt

    end_s = time.monotonic() + limit_s
    while time.monotonic() < end_s:
        if msvcrt.kbhit():  # type: ignore[attr-defined,unused-ignore]
            return str(msvcrt.getwch())  # type: ignore[attr-defined,unused-ignore]
        time.sleep(_POLL_S)
    return ""
