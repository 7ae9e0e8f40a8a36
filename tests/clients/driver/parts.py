"""Runs the parts of a test, such as builds and programs, counts them, and repeats those that timed out."""

from __future__ import annotations

import re
import shutil
import subprocess
import threading
import time
import traceback
from collections.abc import Callable, Iterable
from pathlib import Path

from tests.clients.driver.processes import run_command
from tests.clients.driver.program import HangError, ProgramError
from tests.support.repeated import list_repeated

BUILT = "built for "
"""How the names of builds begin. A build is never repeated, since nothing that needs it has run."""

_BUILD_LIMIT_S = 400.0
_MOST_REPEATED = 3
_TIMEOUT = re.compile("timed? ?out|deadline exceeded|temporarily unavailable", re.IGNORECASE)


def _met_its_own_timeout(error: Exception) -> bool:
    """Whether a program gave up because a timer of its library ran out.

    A wrong result is no such case. Nor is a hang, since a server that hangs only at times would then pass.
    """
    if isinstance(error, subprocess.CalledProcessError):
        return bool(_TIMEOUT.search(error.output or ""))
    is_answer = isinstance(error, ProgramError) and not isinstance(error, HangError)
    return is_answer and bool(_TIMEOUT.search(str(error)))


def build_once(commands: Iterable[list[str]], home: Path) -> str:
    """Run the commands in `home`, unless they have succeeded there before. Raises like `run_command`."""
    done = home / ".built"
    if done.exists():
        return "before"
    for command in commands:
        # Build with low priority, so that clients that are tested at the same time do not time out.
        run_command(command, home, _BUILD_LIMIT_S, nice=True)
    done.touch()
    return "anew"


class Parts:
    """Counts how many parts passed and failed. Parts may run in several threads at once."""

    def __init__(self) -> None:
        self.passed = self.failed = 0
        self._failures: list[tuple[str, Callable[[], str]]] = []
        self._lock = threading.Lock()

    def _part(self, name: str, run: Callable[[], str]) -> bool:
        """Run one part, print and count its result, and return whether it passed."""
        start_s = time.monotonic()
        try:
            said = run()
        except Exception as error:
            text = getattr(error, "output", None) or traceback.format_exc()
            with self._lock:
                print(f"FAILED {name}: {error}\n{text}", flush=True)
                self.failed += 1
                if not name.startswith(BUILT) and _met_its_own_timeout(error):
                    self._failures.append((name, run))
            return False
        with self._lock:
            print(f"ok {name} ({time.monotonic() - start_s:.0f} s): {said}", flush=True)
            self.passed += 1
        return True

    def _has_tools(self, names: str, tools: Iterable[str]) -> bool:
        """Whether all tools are on the PATH. If not, that counts as a failure of `names`."""
        missing = [tool for tool in tools if not shutil.which(tool)]
        if missing:
            with self._lock:
                print(
                    f"FAILED {names}: install {', '.join(missing)}, or select others with --only", flush=True
                )
                self.failed += 1
        return not missing

    def _repeat_failed(self) -> None:
        """If at most three parts have failed, all by timeouts, repeat each, and count only new failures.

        A client's own short timeouts can run out because many servers run at once.
        """
        if 0 < self.failed == len(self._failures) <= _MOST_REPEATED:
            failures, self._failures, self.failed = self._failures, [], 0
            for name, run in failures:
                list_repeated(name)
                self._part(f"{name}, repeated", run)
