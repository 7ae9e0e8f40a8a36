"""The servers that a benchmark compares. Their CPU time and memory are read on Linux only."""

from __future__ import annotations

import resource
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

import click

from benchmarks.workloads import Workload, run_workload
from tests.support.installed import INSTALL_COMMAND
from tests.support.replicating import follow, wait_for_link, wait_for_replicas
from tests.support.servers import (
    OURS,
    Program,
    RunningServer,
    find_real_servers,
    our_program,
    own_all_slots,
    start_server,
)

WITHOUT_UVLOOP = "without-uvloop"
FILL_BATCH = 1000
_STEADY_S = 0.3
_STEADY_TRIES = 20


@dataclass(frozen=True)
class Measurement:
    """One run of one workload: requests per second, and microseconds of server CPU per request."""

    requests_per_s: float
    cpu_us: float


def program_named(name: str) -> Program:
    """Our server, a real one, or ours from the checkout in the directory `name`. Raises ClickException.

    `without-uvloop` is our server as it runs without the extra `fast`.
    """
    if name == OURS:
        return our_program()
    if name == WITHOUT_UVLOOP:
        code = "import sys; sys.modules['uvloop'] = None; from pyredis_cluster.cli.main import main; main()"
        return replace(our_program(), argv=(sys.executable, "-c", code))
    if Path(name, "pyredis_cluster").is_dir():
        ours = our_program()
        return replace(ours, argv=("env", f"PYTHONPATH={Path(name).resolve()}", *ours.argv))
    return real_named(name)


def real_named(name: str) -> Program:
    """The real server `name`, such as `redis-7.0`. Raises ClickException if this machine lacks it."""
    try:
        return find_real_servers()[name]
    except KeyError:
        raise click.ClickException(f"{name} is not on this machine: {INSTALL_COMMAND} {name}") from None


def cpu_s(pid: int) -> float:
    """CPU time of a process so far, in seconds. Linux only; raises OSError elsewhere."""
    # The id that clock_getcpuclockid(3) returns. This clock also counts threads that have ended.
    return time.clock_gettime(~pid << 3 | 2)


def resident_bytes(pid: int) -> int:
    """Resident set size of a process. Linux only; raises OSError elsewhere."""
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * resource.getpagesize()


def _steady_resident_bytes(pid: int) -> int:
    """Resident set size once it has stopped growing: our server imports modules after its start."""
    size = resident_bytes(pid)
    for _ in range(_STEADY_TRIES):
        time.sleep(_STEADY_S)
        before, size = size, resident_bytes(pid)
        if size <= before:
            break
    return size


class Contender:
    """One of the servers that a benchmark compares: a program with options, and a label for the results.

    With `cluster`, it is a cluster node that owns all slots. With `replica`, it has a replica, which runs
    that program.
    """

    def __init__(
        self,
        label: str,
        program: Program,
        *options: str,
        cluster: bool = False,
        replica: Program | None = None,
    ) -> None:
        """Only store the arguments: the server is started when it is first used."""
        self.label = label
        self.program = program
        self.options = options
        self.cluster = cluster
        self.replica = replica
        self._server: RunningServer | None = None
        self._replica: RunningServer | None = None

    @property
    def server(self) -> RunningServer:
        """The running server, which is started at first use. Raises ServerFailedError."""
        if self._server is None:
            self._server = self._start()
        return self._server

    def _start(self) -> RunningServer:
        server = start_server(self.program, *self.options, cluster=self.cluster)
        if self.cluster:
            own_all_slots(server)
        if self.replica is not None:
            self._replica = start_server(self.replica)
            with self._replica.connect() as client:
                follow(client, server.port)
                wait_for_link(client)
        return server

    def _let_replica_catch_up(self) -> None:
        """Wait until the replica has all data, so that its remaining work does not slow down the next run."""
        if self._replica is not None:
            with self.server.connect() as client, self._replica.connect() as replica:
                wait_for_replicas(client, replica)

    def stop(self) -> None:
        """End the server and its replica, if they run."""
        if self._replica is not None:
            self._replica.stop()
            self._replica = None
        if self._server is not None:
            self._server.stop()
            self._server = None

    def clear(self) -> None:
        """Delete all keys on the server."""
        with self.server.connect(timeout_s=60) as client:
            client.call("FLUSHALL")

    def measure(self, benchmark: str, workload: Workload, pipeline: int, requests: int) -> Measurement:
        """Run a workload once and return its speed and CPU time. Raises BenchmarkFailedError."""
        if workload.prepare is not None:
            with self.server.connect(timeout_s=60) as client:
                workload.prepare(client)
        before_s = cpu_s(self.server.pid)
        requests_per_s = run_workload(benchmark, self.server.port, workload, pipeline, requests)
        measurement = Measurement(requests_per_s, (cpu_s(self.server.pid) - before_s) / requests * 1e6)
        self._let_replica_catch_up()
        return measurement

    def fill(self, keys: int) -> int:
        """Store `keys` small keys on a new server, and return by how many bytes its memory grew."""
        self.stop()
        before = _steady_resident_bytes(self.server.pid)
        with self.server.connect(timeout_s=60) as client:
            for start in range(0, keys, FILL_BATCH):
                numbers = range(start, min(start + FILL_BATCH, keys))
                client.pipeline([("SET", f"key:{number:09d}", "xxx") for number in numbers])
        grown = resident_bytes(self.server.pid) - before
        self.stop()
        return grown


def startup_s(program: Program) -> float:
    """Seconds from starting the process to its first PONG. Raises ServerFailedError."""
    started = time.perf_counter()
    # `start_server` tries to connect every few milliseconds, and returns as soon as it gets a PONG.
    server = start_server(program)
    elapsed = time.perf_counter() - started
    server.stop()
    return elapsed
