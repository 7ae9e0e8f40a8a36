"""click's `CliRunner`."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, ThreadSetUp
from pyredis_cluster.finders.values import Response, freeze_value


class Click(Framework):
    """The adapter for click. The result of a command is its exit code and its output."""

    packages = ("click",)
    result_class = "Result"

    def read_outcome(self, result: Any) -> CallOutcome:
        # SystemExit only carries the exit code.
        error = result.exception if isinstance(result.exception, Exception) else None
        response = Response(
            result.exit_code, freeze_value(result.stdout_bytes), is_error=bool(result.exit_code)
        )
        return response, error

    @contextlib.contextmanager
    def allow_overlap(self) -> Iterator[ThreadSetUp]:
        """Restore `sys.stdin`, `sys.stdout` and `sys.stderr` on exit.

        Each `CliRunner` replaces these streams, and two overlapping runners may restore them in the wrong
        order.
        """
        with patch.multiple(sys, stdin=sys.stdin, stdout=sys.stdout, stderr=sys.stderr):
            yield contextlib.nullcontext
