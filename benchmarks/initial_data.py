"""Measures the start from a dump, and the reset to it: ``python -m benchmarks.initial_data``."""

from __future__ import annotations

import contextlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import click

from benchmarks.application_data import requests_for
from benchmarks.contenders import real_named
from benchmarks.persistence_costs import send
from tests.support.cluster_programs import is_in_sync, is_ok, redis_cli, until
from tests.support.installed import put_tools_on_path
from tests.support.program import started, wait_until
from tests.support.servers import Program, RunningServer, our_program, start_server

_JSON_BYTES = 100_000_000
_INITIAL_KEYS = 100_000
_LIMIT_S = 300.0
_SUITE = """
import pathlib, time, pytest

def test_first({fixture}):
    global began_s
    {fixture}.client().ping()
    began_s = time.perf_counter()

@pytest.mark.parametrize("n", range(300))
def test_order({fixture}, n):
    client = {fixture}.client()
    client.hgetall(f"user:{{n}}")
    assert client.hincrby("user:1", "orders") == 1
    assert client.set("order", n, nx=True)
    assert client.rpush("jobs", n) == 1
    client.delete(f"session:{{n}}")

def test_last():
    pathlib.Path("seconds").write_text(str(time.perf_counter() - began_s))
"""


def _our_start_s(dump: Path, home: Path) -> float:
    began_s = time.perf_counter()
    with started(our_program(), "up", "--port", "auto", "--load", str(dump), directory=home) as process:
        wait_until(lambda: "is ready" in process.text(), _LIMIT_S)
        return time.perf_counter() - began_s


def _real_start_s(real: Program, source: RunningServer) -> float:
    """The time for a real cluster of six nodes. The source has loaded its dump beforehand."""
    began_s = time.perf_counter()
    options = ("--repl-diskless-sync-delay", "0")
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(start_server(real, *options, cluster=True)) for _ in range(6)]
        addresses = [f"127.0.0.1:{node.port}" for node in nodes]
        redis_cli("--cluster", "create", *addresses, "--cluster-replicas", "1", "--cluster-yes")
        until(lambda: all(map(is_ok, nodes)))
        redis_cli(
            "--cluster",
            "import",
            addresses[0],
            "--cluster-from",
            f"127.0.0.1:{source.port}",
            "--cluster-copy",
        )
        until(lambda: all(map(is_in_sync, nodes)))
        return time.perf_counter() - began_s


def _users_and_sessions() -> Iterator[tuple[str, ...]]:
    for number in range(_INITIAL_KEYS // 2):
        yield "HSET", f"user:{number}", "name", f"user {number}", "plan", "free"
        yield "SET", f"session:{number}", "x" * 100, "EX", str(3600 + number)


def _suite_s(fixture: str, home: Path, *options: str) -> float:
    (home / "test_it.py").write_text(_SUITE.format(fixture=fixture))
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", *options], cwd=home, check=True, capture_output=True
    )
    return float((home / "seconds").read_text())


def _show(title: str, pairs: list[tuple[float, float]]) -> None:
    first_s, second_s = map(statistics.median, zip(*pairs, strict=True))
    click.echo(f"{title}: {first_s:.2f} s / {second_s:.2f} s = {first_s / second_s:.2f}")


@click.command()
@click.option(
    "--runs", type=click.IntRange(1), default=3, show_default=True, help="Alternating runs of each."
)
def main(runs: int) -> None:
    """Compare `up --load` with a real cluster's import, and 300 tests with and without initial data."""
    put_tools_on_path()
    real = real_named("redis-7.2")
    with tempfile.TemporaryDirectory() as folder, start_server(real) as source:
        home, dump = Path(folder), source.directory / "dump.rdb"
        send(source, [*requests_for("json", _JSON_BYTES), ("SAVE",)])
        pairs = [(_our_start_s(dump, home), _real_start_s(real, source)) for _ in range(runs)]
        _show("100 MB of JSON, up --load / real cluster", pairs)
        send(source, [("FLUSHALL",), *_users_and_sessions(), ("SAVE",)])
        for fixture in ("redis_server", "redis_cluster", "redis_sentinel"):
            pairs = [
                (_suite_s(fixture, home, f"-oredis_load={dump}"), _suite_s(fixture, home))
                for _ in range(runs)
            ]
            _show(f"300 tests on {fixture}, with {_INITIAL_KEYS} keys / without", pairs)


if __name__ == "__main__":
    main()
