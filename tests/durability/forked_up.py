"""Runs `up` in a fork of this process, which saves the imports of thousands of starts."""

import contextlib
import gc
import importlib
import json
import os
import pkgutil
import signal
import sys
import time
import traceback
from pathlib import Path

from pyredis_cluster.cli.main import main

_PACKAGES = (
    "admin",
    "cli.up",
    "cluster",
    "commands",
    "deployment",
    "diagnosis",
    "persistence",
    "sentinel",
    "server",
)
_POLL_S = 0.02


def import_program():
    """Import the modules that nodes need."""
    importlib.import_module("pyredis_cluster.cli.commands")
    for name in _PACKAGES:
        package = importlib.import_module(f"pyredis_cluster.{name}")
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            importlib.import_module(module.name)
    gc.freeze()  # A collection in a fork would copy all of its memory.


def poll(holds, limit_s):
    """Wait for a condition. Returns whether it held in time."""
    end_s = time.monotonic() + limit_s
    while not holds():
        if time.monotonic() > end_s:
            return False
        time.sleep(_POLL_S)
    return True


class ForkedProgram:
    """The program with these arguments. The end of its with-block kills it, and waits for its nodes."""

    def __init__(self, arguments, output: Path, operations=None):
        self._output = output
        self.exit_code = None
        output.write_bytes(b"")
        # The nodes of --processes inherit one end of this pipe, so the other end sees when all have ended.
        self._alive, keeps_alive = os.pipe()
        sys.stdout.flush()
        self._pid = os.fork()
        if not self._pid:
            self._run(arguments, operations)
        os.close(keeps_alive)

    def _run(self, arguments, operations):
        code = 1
        try:
            with self._output.open("ab") as output:
                os.dup2(output.fileno(), 1)
                os.dup2(output.fileno(), 2)
            if operations is not None:
                operations.install()
            code = main(arguments)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(code)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self._send(signal.SIGKILL)
        poll(self._has_ended, 60)
        os.read(self._alive, 1)
        os.close(self._alive)

    def text(self):
        return self._output.read_text()

    def _send(self, number):
        if not self._has_ended():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, number)

    def _has_ended(self):
        if self.exit_code is None:
            pid, status = os.waitpid(self._pid, os.WNOHANG)
            if pid:
                self.exit_code = os.waitstatus_to_exitcode(status)
        return self.exit_code is not None

    def wait(self, limit_s):
        """Return the exit code, or None if the program has not ended in time."""
        poll(self._has_ended, limit_s)
        return self.exit_code


class ForkedUp(ForkedProgram):
    """`up --json` with these arguments."""

    def __init__(self, arguments, output: Path, operations=None):
        super().__init__(["up", "--json", *arguments], output, operations)

    def _reports(self):
        lines = self.text().splitlines(keepends=True)
        return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("\n")]

    def wait_for_primaries(self, limit_s):
        """The primaries in the report of `up`; none if the nodes do not become ready."""

        def ready_reports():
            return [report for report in self._reports() if report.get("ready", True)]

        poll(lambda: self._has_ended() or ready_reports(), limit_s)
        return [node for report in ready_reports() for node in report["nodes"] if node["primary"] is None]

    def stop(self, limit_s):
        """Send SIGTERM. Returns whether `up` reports that it has saved the data."""
        self._send(signal.SIGTERM)
        poll(lambda: self._has_ended() or "cannot save" in self.text(), limit_s)
        return self.exit_code == 0
