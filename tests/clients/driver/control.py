"""Checks that a client can use the control address with its default settings."""

from __future__ import annotations

import sys
from pathlib import Path

from tests.clients.driver.processes import run_command

_LIMIT_S = 60.0
_EXPECTED = ["KILL 0", "START 1"]
"""Each action, and whether FAULT NODES lists the server as running afterwards."""


def kills_and_starts(command: list[str], home: Path) -> str:
    """Run a program that kills and starts the only server of `run`. Returns a report.

    Raises AssertionError if the output is wrong or has more lines, such as a library's warning.
    """
    wrapper = [sys.executable, "-m", "pyredis_cluster", "run", "--standalone", "--"]
    output = run_command([*wrapper, *command], home, _LIMIT_S)
    # On a busy machine, `run` itself reports the progress of its start.
    lines = [line for line in output.splitlines() if not line.startswith("Starting: ")]
    if lines != _EXPECTED:
        raise AssertionError(f"expected {_EXPECTED}, but the program printed {lines}")
    return ", ".join(lines)
