"""Celery's eager tasks, and its `celery_worker` fixture."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, ThreadSetUp
from pyredis_cluster.finders.values import freeze_value


class Celery(Framework):
    """The adapter for Celery, whose eager results hold either a return value or an exception."""

    packages = ("celery",)
    result_class = "EagerResult"

    def read_outcome(self, result: Any) -> CallOutcome:
        value = result.result
        if isinstance(value, BaseException):
            return None, value
        return freeze_value(value), None

    def clean_up(self) -> None:
        """Reset Celery's global stop flags.

        A worker that stops too late leaves them set, and the workers of later tests would then stop at once.
        """
        if state := sys.modules.get("celery.worker.state"):
            vars(state).update(should_stop=None, should_terminate=None)

    @contextlib.contextmanager
    def allow_overlap(self) -> Iterator[ThreadSetUp]:
        """Restore Celery's global "a task is running" flag on exit.

        Each eager task sets and resets this flag, so overlapping tasks could leave it set.
        """
        state = sys.modules.get("celery._state")
        if state is None:
            yield contextlib.nullcontext
            return
        with patch.object(state, "_task_join_will_block", False, create=True):
            yield contextlib.nullcontext
