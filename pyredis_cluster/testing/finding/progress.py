"""Shows the progress of the runs with faults in pytest's output."""

from __future__ import annotations

import sys

import pytest

from pyredis_cluster.finders.report.progress_lines import ProgressLines
from pyredis_cluster.testing.finding import pytest_internals


class Progress:
    """Shows how many of `total` injection points are done, or of the things that `noun` names.

    A terminal gets a counter such as `3/40`, which is erased at the end. A log gets an occasional line.
    """

    def __init__(self, config: pytest.Config, total: int, noun: str = "point") -> None:
        self._terminal = config.pluginmanager.get_plugin("terminalreporter")
        self._worker_id = getattr(config, "workerinput", {}).get("workerid")
        self._tty = None
        if self._terminal is not None and self._terminal.isatty:
            self._tty = pytest_internals.output_file(self._terminal)
        self._lines = ProgressLines(total, self._write_line, noun)
        self._total = total
        self._done_count = 0
        self._counter_width = 0

    def __enter__(self) -> Progress:
        return self

    def __exit__(self, *error: object) -> None:
        self._show_counter(" " * self._counter_width)

    def advance(self) -> None:
        """Count one more finished run, and update the display."""
        if self._tty is None:
            self._lines.advance()
            return
        self._done_count += 1
        self._show_counter(f" {min(self._done_count, self._total)}/{self._total}")

    def _write_line(self, line: str) -> None:
        """Print a line of progress, for output that is not a terminal."""
        if self._worker_id is not None:
            # xdist discards the standard output of its workers.
            sys.stderr.write(f"[{self._worker_id}] {line}\n")
            sys.stderr.flush()
        elif self._terminal is not None:
            if pytest_internals.has_unfinished_line(self._terminal):
                self._terminal.write("\n")
            self._terminal.write(f"{line}\n", flush=True)

    def _show_counter(self, text: str) -> None:
        """Write the text, and move the cursor back so that the next output overwrites it."""
        self._counter_width = len(text)
        if self._tty is not None:
            self._tty.write(text + "\b" * len(text))
            self._tty.flush()
