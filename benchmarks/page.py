"""What an open live page costs: `python -m benchmarks.page [options of up]`.

A client that reads all frames stands for the page. Measures, without and with it, the CPU time of
idle nodes and the requests per CPU second under redis-benchmark. Without options, it then lets an hour pass
for new nodes, with a failover every minute, and prints their memory. Linux only.
"""

from __future__ import annotations

import contextlib
import json
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from http.client import HTTPException
from pathlib import Path

import redis

from tests.support.page_client import Tab

_ROUNDS = 9
_REQUESTS = 150_000
_IDLE_S = 2.0


@contextlib.contextmanager
def _cluster(*options: str) -> Iterator[tuple[int, list[int], str]]:
    """Yield the process id, the ports and the page's address of a new cluster."""
    argv = [sys.executable, "-m", "pyredis_cluster", "up", "--port", "auto", "--json", *options]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as up:
        try:
            assert up.stdout is not None
            told = json.loads(up.stdout.readline())
            yield up.pid, [node["port"] for node in told["nodes"]], told.get("web", "")
        finally:
            up.terminate()


@contextlib.contextmanager
def _open_page(web: str) -> Iterator[None]:
    with contextlib.closing(Tab(web)) as tab:
        threading.Thread(target=_read_frames, args=(tab,), daemon=True).start()
        yield


def _read_frames(tab: Tab) -> None:
    with contextlib.suppress(EOFError, HTTPException, ValueError):  # The tab is closed.
        while True:
            tab.receive()


def _cpu_s(pid: int) -> float:
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9


def _idle_percent(pid: int) -> float:
    before_s = _cpu_s(pid)
    time.sleep(_IDLE_S)
    return 100 * (_cpu_s(pid) - before_s) / _IDLE_S


def _rate(pid: int, port: int) -> float:
    before_s = _cpu_s(pid)
    # This key is in slot 0.
    load = ["redis-benchmark", "-p", str(port), "-n", str(_REQUESTS), "-P", "16", "-q", "SET", "{3560}", "x"]
    subprocess.run(load, check=True, capture_output=True)
    return _REQUESTS / (_cpu_s(pid) - before_s)


def _compare(title: str, web: str, measure: Callable[[], float]) -> None:
    closed, opened = [], []
    for _ in range(_ROUNDS):
        closed.append(measure())
        with _open_page(web):
            opened.append(measure())
    for name, values in (("closed", closed), ("open", opened)):
        print(
            f"{title}, page {name}: {statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})"
        )


def _an_hour(title: str, pid: int, ports: list[int]) -> None:
    with redis.Redis(port=ports[1]) as control, redis.Redis(port=ports[0]) as first:
        primary, replica = ports[0], first.role()[2][0][1]
        for minute in range(1, 61):
            for action in ("PAUSE", "RESUME"):
                control.execute_command("FAULT NODE", primary, action)
                control.execute_command("FAULT CLOCK ADVANCE", 30_000)
            primary, replica = replica, primary
            if minute % 15 == 0:
                resident_kb = Path(f"/proc/{pid}/status").read_text().partition("VmRSS:")[2].split()[0]
                print(f"memory after {minute} minutes, {title}: {int(resident_kb) / 1024:.1f} MB")


def main(*options: str) -> None:
    """Measure, and print the medians with their ranges."""
    with _cluster("--web", *options) as (pid, ports, web):
        _compare("idle, % of a core", web, lambda: _idle_percent(pid))
        _compare("requests per CPU second", web, lambda: _rate(pid, ports[0]))
    if not options:
        with _cluster("--enable-fault-command", "local") as (pid, ports, _):
            _an_hour("without --web", pid, ports)
        with _cluster("--web") as (pid, ports, web), _open_page(web):
            _an_hour("page open", pid, ports)


if __name__ == "__main__":
    main(*sys.argv[1:])
