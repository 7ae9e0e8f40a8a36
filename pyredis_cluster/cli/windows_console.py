"""Gives a program on Windows the time to save its data when its console is closed.

Python reports a closed console as SIGBREAK, but Windows ends the process as soon as the console's
handlers have returned, which is before Python runs a signal handler.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Callable
from typing import Final

_CTRL_CLOSE_EVENT: Final = 2
_HANDLERS: Final[list[object]] = []
"""Keeps the callbacks alive, since Windows holds only their addresses."""


def handle_closed_console(begin_shutdown: Callable[[], object]) -> None:
    """Call `begin_shutdown` in another thread when the console is closed, and wait for the exit.

    Windows allows five seconds for that. Call this after the handler of SIGBREAK is installed. On other
    systems, this does nothing.
    """

    def handle(event: int) -> bool:
        if event == _CTRL_CLOSE_EVENT:
            with contextlib.suppress(RuntimeError):  # The event loop is closed, so the program is exiting.
                begin_shutdown()
            threading.Event().wait()
        return False

    if sys.platform == "win32":
        import ctypes

        callback = ctypes.WINFUNCTYPE(ctypes.c_int, ctypes.c_uint)(handle)
        _HANDLERS.append(callback)
        ctypes.windll.kernel32.SetConsoleCtrlHandler(callback, True)
