"""Notices when code is about to hand work to a thread, a task or a timer.

Such work may run after the guard has stopped watching. An extra call may therefore hand work over only at the
lines where the rehearsal has done so, and has shown that work to be harmless.
"""

from __future__ import annotations

from types import FrameType
from typing import Final

from pyredis_cluster.finders.guard.boundary import Boundary, Phase
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record import tracer
from pyredis_cluster.finders.senders import frames_from

BACKGROUND: Final = Obstacle(
    "their calls leave work running in the background", "Add a test that calls the function of that work."
)
HANDOVERS: Final = frozenset(
    {
        *("Thread.start", "ThreadPoolExecutor.submit", "ProcessPoolExecutor.submit"),
        *("Queue.put", "Queue.put_nowait"),
        *("create_task", "ensure_future", "BaseEventLoop.create_task", "BaseEventLoop.call_later"),
    }
)
"""The qualified names of the standard library's functions that accept work for later."""


class HandoverWatch:
    """A rehearsal adds the project's lines that hand work over to `known_lines`."""

    def __init__(self, boundary: Boundary, known_lines: set[str]) -> None:
        self._boundary = boundary
        self._known_lines = known_lines

    def check(self, caller: FrameType | None) -> None:
        """Check a frame that calls one of the `HANDOVERS`, or fills a compiled queue."""
        line = _responsible_line(caller)
        if line is None:
            return
        if self._boundary.phase is Phase.TEST:
            self._known_lines.add(line)
        elif line not in self._known_lines:
            self._boundary.cross(BACKGROUND)


def _responsible_line(caller: FrameType | None) -> str | None:
    """The innermost line of the project; None if the work is only a pause, a Redis client's, or our own."""
    for frame in frames_from(caller):
        if frame.f_globals is vars(tracer):  # It wraps some of these functions.
            continue
        file = PROJECT.file_of(frame)
        if file.is_users:
            return PROJECT.line_of(frame)
        if file.role is Role.CLIENT or package_of(frame) == "pyredis_cluster":
            return None
        if frame.f_code.co_name == "sleep":
            return None
    return None
