"""Virtual environments as a user's CI job has them: filled by pip, and with all plugins loaded."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import click


def _run(*command: str | Path, **options: Any) -> str:
    """The output of a command. Raises ClickException if it fails."""
    done = subprocess.run(command, capture_output=True, text=True, **options)
    if done.returncode:
        raise click.ClickException(
            f"{' '.join(map(str, command))} fails:\n{done.stdout[-3000:]}{done.stderr}"
        )
    return str(done.stdout)


class Environment:
    """A directory with installed packages and a test suite."""

    def __init__(self, directory: Path, packages: list[str], suite: Path, *, compiled: bool) -> None:
        """Install `packages`. pip builds a wheel of a directory. Unless `compiled`, it writes no bytecode."""
        self._directory = directory
        self._python = directory / "venv" / ("Scripts" if os.name == "nt" else "bin") / "python"
        _run(sys.executable, "-m", "venv", directory / "venv")
        _run(self._python, "-m", "pip", "install", "--compile" if compiled else "--no-compile", *packages)
        (directory / "test_suite.py").write_bytes(suite.read_bytes())
        self._installed = set(directory.rglob("*.pyc"))

    def version_of(self, package: str) -> str:
        """The version of an installed package."""
        code = f"from importlib.metadata import version; print(version({package!r}))"
        return _run(self._python, "-c", code).strip()

    def forget_runs(self) -> None:
        """Remove the bytecode that runs have written, so that the next run is like the first."""
        for path in set(self._directory.rglob("*.pyc")) - self._installed:
            path.unlink()

    def pytest_s(self, test: str, variables: Mapping[str, str], under: Sequence[str] = ()) -> float:
        """The seconds that pytest takes for `test` of the suite. Raises ClickException if it fails.

        With `under`, `pyredis-cluster` gets these arguments and starts pytest, all within the measured time.
        """
        usual = {
            name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYTEST"))
        }
        command = ["-m", "pytest", "-q", "--asyncio-mode=auto", f"test_suite.py::{test}"]
        wrapper = [str(self._python.with_name("pyredis-cluster")), *under, "--"] if under else []
        began_s = time.perf_counter()
        _run(*wrapper, self._python, *command, cwd=self._directory, env={**usual, **variables})
        return time.perf_counter() - began_s
