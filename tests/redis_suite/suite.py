"""Plays single files of the suite of Redis or Valkey, each in a temporary copy of the suite."""

from __future__ import annotations

import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from queue import SimpleQueue

from pyredis_cluster.cli.version_variable import VERSION_VARIABLE
from tests.support.installed import server_path
from tests.support.ports import BUS_OFFSET, port_range
from tests.support.servers import our_program

SEVERAL_SERVERS = ("cluster", "sentinel")
"""Folders of the suite that have their own runner. Their files start up to twenty servers, and end at the
first failure.
"""
PORTS_PER_FILE = 1000
LIMIT_S = 600

_RESULT = re.compile(r"^\[(ok|err|exception|TIMEOUT)\]: ?(.*)$", re.MULTILINE)
_STEP = re.compile(r"^\d\d:\d\d:\d\d> (.*?): ", re.MULTILINE)
# The ports from which the runner for several servers counts up. They are replaced, because the system also
# gives the default ones to outgoing connections.
_BASE_PORT = re.compile(r"(?<=_base_port )\d+")
# The runner's check for a free port misses one that other tests have reserved, or have just used. It then
# ends before the first test, and is started again with other ports.
_PORT_IS_TAKEN = re.compile(r"Starting test server at port \d+\ncouldn't open socket: address already in use")
_PORT_TRIES = 4


@dataclass
class Result:
    """The tests of one file: those that passed, and those that failed with what the suite said of them."""

    file: str
    passed: list[str] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)
    seconds: float = 0
    hangs: bool = False


class Suite:
    """The suite in the directory ``source``. Its servers are ours, and emulate ``server``: `valkey-9.1`, say.

    With ``is_real``, they are the real ones instead. ``bytecode`` is a directory for compiled modules.
    """

    def __init__(self, source: Path, server: str, bytecode: Path, *, is_real: bool = False) -> None:
        self._source = source
        self._product = server.partition("-")[0]
        self._server_argv = [str(server_path(server))] if is_real else our_program().argv
        self._environment = {
            **os.environ,
            # Some tests end a command line with an option that lacks its value, and would get ours as that.
            VERSION_VARIABLE: server.removeprefix("redis-"),
            # Otherwise, each server would compile the whole package, and the suite waits only five seconds.
            "PYTHONDONTWRITEBYTECODE": "",
            "PYTHONPYCACHEPREFIX": str(bytecode),
            "TERM": "dumb",
        }
        self._runners: set[int] = set()
        # Higher ports are the bus ports of the lowest. If one is taken while its node is down, the suite
        # waits forever for the node's restart.
        ports = port_range()[:BUS_OFFSET]
        starts = range(ports.start, ports.stop - PORTS_PER_FILE + 1, PORTS_PER_FILE)
        # Files that are played at the same time look for free ports in different places.
        self._free_ranges: SimpleQueue[int] = SimpleQueue()
        for start in random.sample(starts, len(starts)):
            self._free_ranges.put(start)

    def play(self, file):
        """Play one file, such as ``unit/wait``."""
        started = time.monotonic()
        for _ in range(_PORT_TRIES):
            with self._own_ports() as first_port, self._copy(first_port) as copy:
                output, is_complete = self._run(copy, file, first_port)
            if not _PORT_IS_TAKEN.search(output):
                break
        result = _steps(file, output) if file.startswith(SEVERAL_SERVERS) else _tests(file, output)
        if not is_complete:
            result.failed["(the whole file)"] = f"did not end within {LIMIT_S} s:\n{output[-1000:]}"
        elif not result.passed and not result.failed:
            result.failed["(the whole file)"] = f"no test was played:\n{output[-1000:]}"
        result.hangs = not is_complete or "[TIMEOUT]" in output
        result.seconds = time.monotonic() - started
        return result

    def kill(self):
        """End all files that are being played, with their servers."""
        for group in list(self._runners):
            with suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

    @contextmanager
    def _own_ports(self):
        """Take a range of ports that no other file uses during the block. Yields its first port."""
        first_port = self._free_ranges.get()
        try:
            yield first_port
        finally:
            self._free_ranges.put(first_port)

    @contextmanager
    def _copy(self, first_port):
        """A copy of the suite whose ``src/`` has the server under test, and the tools from the PATH."""
        with tempfile.TemporaryDirectory(prefix="redis-suite-", ignore_cleanup_errors=True) as name:
            root = Path(name)
            shutil.copytree(self._source / "tests", root / "tests", symlinks=True)
            for folder in ("src", "tests/tmp", "tests/cluster/tmp", "tests/sentinel/tmp"):
                (root / folder).mkdir(parents=True, exist_ok=True)
            server = f'{shlex.join(self._server_argv)} "$@"'
            programs = {"server": server, "sentinel": f"{server} --sentinel"}
            for tool in ("cli", "benchmark", "check-aof", "check-rdb"):
                programs[tool] = f'{self._product}-{tool} "$@"'
            for program, command in programs.items():
                path = root / "src" / f"{self._product}-{program}"
                path.write_text(f"#!/bin/sh\nexec {command}\n")
                path.chmod(0o755)
            instances = root / "tests/instances.tcl"
            bases = iter((first_port, first_port + PORTS_PER_FILE // 2))  # for sentinels, and for servers
            instances.write_text(_BASE_PORT.sub(lambda _: str(next(bases)), instances.read_text()))
            # The suite's sentinels also watch a primary at 10.0.0.1 that must never answer. Use a closed port
            # of this machine instead, since that address could exist in the network.
            for path in (root / "tests/sentinel").rglob("*.conf"):
                path.write_text(re.sub(r"\b10\.0\.0\.1 \d+", "127.0.0.1 1", path.read_text()))
            yield root

    def _run(self, copy, file, first_port):
        """Play a file in a copy of the suite. Returns its output, and whether it ended by itself."""
        folder, _, name = file.rpartition("/")
        if folder in SEVERAL_SERVERS:
            command = ["tclsh", f"tests/{folder}/run.tcl", "--single", f"/{name}.tcl"]
        else:
            command = ["tclsh", "tests/test_helper.tcl", "--single", file, "--clients", "1", "--durable"]
            command += ["--skiptest", "/CVE-"]
            # The runner itself listens on one of the 32 ports before the first one of its servers.
            command += ["--baseport", str(first_port + 32), "--portcount", str(PORTS_PER_FILE - 32)]
        output = copy / "output.txt"
        with output.open("wb") as sink:
            runner = subprocess.Popen(
                command,
                cwd=copy,
                stdin=subprocess.DEVNULL,
                stdout=sink,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                env=self._environment,
            )
            self._runners.add(runner.pid)
            try:
                runner.wait(LIMIT_S)
                is_complete = True
            except subprocess.TimeoutExpired:
                is_complete = False
            finally:
                # The servers are in the runner's process group, so this also ends those that it left running.
                with suppress(ProcessLookupError):
                    os.killpg(runner.pid, signal.SIGKILL)
                runner.wait()
                self._runners.discard(runner.pid)
        return output.read_text(errors="replace"), is_complete


def _tests(file, output):
    """Read the results of a file from the output of the runner for one server or a few."""
    result = Result(file)
    for found in _RESULT.finditer(output):
        kind, text = found.groups()
        if kind == "ok":
            result.passed.append(re.sub(r" \(\d+ ms\)$", "", text))
        else:
            # The text is like "NAME in tests/unit/wait.tcl". The next lines say why the test failed.
            test = (
                re.sub(r" in tests/\S+\.tcl$", "", text) if kind == "err" else f"({kind} outside of a test)"
            )
            result.failed[test] = output[found.end() :].lstrip("\n").partition("\n[")[0][:500] or text
    return result


def _steps(file, output):
    """Read the results of a file from the output of the runner for many servers.

    It prints a line for each step, which ends with OK if the step has passed.
    """
    result = Result(file)
    starts = list(_STEP.finditer(output))
    for number, found in enumerate(starts):
        end = starts[number + 1].start() if number + 1 < len(starts) else len(output)
        text = output[found.end() : end]
        if re.search(r"OK\s*$", text, re.MULTILINE) and "FAILED" not in text:
            result.passed.append(found[1])
        else:
            result.failed[found[1]] = text[:500]
    return result
