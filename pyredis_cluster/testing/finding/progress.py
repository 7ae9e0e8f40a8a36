"""Shows in pytest's terminal how far the runs with faults have come."""

from __future__ import annotations

import sys

import pytest

from pyredis_cluster.finders.report.progress_lines import ProgressLines
from pyredis_cluster.testing.finding import pytest_internals


class Progress:
    """Shows progress: as a temporary counter in a terminal, and as occasional lines in a log."""

    def __init__(self, config: pytest.Config, total: int) -> None:
        self._terminal = config.pluginmanager.get_plugin("terminalreporter")
        self._worker = getattr(config, "workerinput", {}).get("workerid")
        self._file = None
        if self._terminal is not None and self._terminal.isatty:
            self._file = pytest_internals.output_file(self._terminal)
        self._lines = ProgressLines(total, self._write_line)
        self._total = total
        self._done = 0
        self._width = 0

    def __enter__(self) -> Progress:
        return self

    def __exit__(self, *error: object) -> None:
        self._show(" " * self._width)

    def advance(self) -> None:
        """Count one more run."""
        if self._file is None:
            self._lines.advance()
            return
        self._done += 1
        self._show(f" {min(self._done, self._total)}/{self._total}")

    def _write_line(self, line: str) -> None:
        if self._worker is not None:
            # xdist discards the standard output of its workers.
            sys.stderr.write(f"[{self._worker}] {line}\n")
            sys.stderr.flush()
        elif self._terminal is not None:
            if pytest_internals.has_unfinished_line(self._terminal):
                self._terminal.write("\n")
            self._terminal.write(f"{line}\n", flush=True)

    def _show(self, text: str) -> None:
        """Write the text, and move the cursor back so that the next output overwrites it."""
        self._width = len(text)
        if self._file is not None:
            self._file.write(text + "\b" * len(text))
            self._file.flush()
