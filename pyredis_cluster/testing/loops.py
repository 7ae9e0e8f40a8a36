"""Finds the event loop of the current thread."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, TypeGuard

if TYPE_CHECKING:
    from pyredis_cluster.testing.simulation.program_loop import ProgramLoop


def current_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop that runs in this thread, if any."""
    try:
        return asyncio.events.get_running_loop()  # Tests patch the names in `asyncio` itself.
    except RuntimeError:
        return None


def running_loop() -> asyncio.AbstractEventLoop:
    """Return the event loop that runs in this thread. Raises RuntimeError if there is none."""
    loop = current_loop()
    if loop is None:
        raise RuntimeError(
            "no asyncio event loop is running: start the servers with `with` instead of `async"
            " with`. Under Trio, call their blocking methods from a thread"
        )
    return loop


def is_program_loop(loop: asyncio.AbstractEventLoop) -> TypeGuard[ProgramLoop]:
    """Return whether `loop` is a `ProgramLoop`, the loop that runs a test in virtual time.

    This checks for an attribute, so that the simulation need not be imported.
    """
    return hasattr(loop, "free_ports")
