"""click's `CliRunner`."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import Framework, Outcome, ThreadSetUp
from pyredis_cluster.finders.values import Response, value_of


class Click(Framework):
    """The result of a command is its exit code and its output."""

    packages = ("click",)
    result_class = "Result"

    def outcome_of(self, result: Any) -> Outcome:
        # SystemExit only carries the exit code.
        error = result.exception if isinstance(result.exception, Exception) else None
        response = Response(result.exit_code, value_of(result.stdout_bytes), is_error=bool(result.exit_code))
        return response, error

    @contextlib.contextmanager
    def overlapping(self) -> Iterator[ThreadSetUp]:
        """Restore the standard streams, which overlapping runners may put back in the wrong order."""
        with patch.multiple(sys, stdin=sys.stdin, stdout=sys.stdout, stderr=sys.stderr):
            yield contextlib.nullcontext
