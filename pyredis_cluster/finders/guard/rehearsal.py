"""Finds out from an ordinary run of a test which of its calls may be repeated."""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Iterator
from types import FrameType
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.guard.handovers import BACKGROUND
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, SourceLocation
from pyredis_cluster.finders.record.spans import Span
from pyredis_cluster.finders.record.tracer import Tracer
from pyredis_cluster.finders.stacks import frames_from

CallId = tuple[SourceLocation | None, int]
"""Identifies a call across runs, by the `location` of its function and the number of its `occurrence`."""


class Rehearsal(Tracer):
    """Traces an ordinary run of a test, to find out which of its calls are safe to repeat.

    A call is unsafe if a side effect happens during or after it, because the later code may send off
    something that the call has left in memory.
    """

    def __init__(self) -> None:
        super().__init__()
        self.notes_errors = False
        self._spans: list[Span] = []
        self._effects: list[Obstacle] = []
        """For each item of `_spans`, the first side effect since it began. The latest may have none yet."""

    @contextlib.contextmanager
    def trace(self) -> Iterator[None]:
        """Trace calls during the block, and count the start of a `threading.Timer` as a side effect."""

        def start(timer: threading.Timer) -> None:
            # The test may cancel its own timer, but it would not cancel the timers of repeated calls.
            self.note_effect(BACKGROUND)
            threading.Thread.start(timer)

        with super().trace(), patch.object(threading.Timer, "start", start):
            yield

    def watch(self, span: Span, frame: FrameType) -> Any:
        """Remember a call that has just begun, and return its trace function.

        Calls into the Redis client are traced, but not remembered.
        """
        if span.role is not Role.CLIENT:
            self._spans.append(span)
        return super().watch(span, frame)

    def note_effect(self, effect: Obstacle) -> None:
        """Mark all calls that have begun so far as unsafe to repeat, because of this side effect.

        A call that is already marked keeps its earlier side effect as the reason. A side effect that the test
        function itself causes between calls is ignored.
        """
        if self.is_on and not self.running and _is_in_test_itself():
            return
        unmarked_count = len(self._spans) - len(self._effects)
        self._effects += [effect] * unmarked_count

    def obstacles(self) -> dict[CallId, Obstacle | None]:
        """Map each call of the run to the reason why it must not be repeated, or to None."""
        obstacle_by_span: dict[Span, Obstacle] = dict(zip(self._spans, self._effects, strict=False))
        for span in self._spans:
            for starter in _outlived_ancestors(span):
                obstacle_by_span.setdefault(starter, BACKGROUND)
        return {(span.location, span.facts["occurrence"]): obstacle_by_span.get(span) for span in self._spans}


def _is_in_test_itself() -> bool:
    """Return whether the current code was called by a test function, and not by the application."""
    for frame in frames_from(sys._getframe(1)):
        if (role := PROJECT.role_of(frame)) is not Role.MACHINERY:
            return role is Role.TEST
    return False


def _outlived_ancestors(span: Span) -> Iterator[Span]:
    """Yield the callers that started `span` as background work, and returned before it had finished."""
    # A generator does no work by itself. The event loop closes an unfinished one in a task of its own.
    if not span.is_project_code or span.facts["is_generator"]:
        return
    ancestor = span.parent
    while ancestor is not None:
        is_other_thread_or_task = ancestor.runner != span.runner
        if is_other_thread_or_task and ancestor.ended < span.ended:
            yield ancestor
        ancestor = ancestor.parent
