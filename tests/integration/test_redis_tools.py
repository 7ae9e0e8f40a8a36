"""redis-benchmark and redis-cli, the tools that come with Redis, work with our server."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator

import pytest

from tests.support.servers import RunningServer, needs_tool, our_program, start_server

BENCHMARK, CLI = shutil.which("redis-benchmark"), shutil.which("redis-cli")

pytestmark = [pytest.mark.real_server, needs_tool("redis-cli"), needs_tool("redis-benchmark")]

DEFAULT_TESTS = 20
"""The number of tests that redis-benchmark 7.0 runs by default, including the LPUSH before LRANGE."""


@pytest.fixture(scope="module")
def server() -> Iterator[RunningServer]:
    with start_server(our_program()) as running:
        yield running


def _run(program: str | None, server: RunningServer, *options: str) -> str:
    argv = [str(program), "-p", str(server.port), *options]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, done.stderr) == (0, ""), argv
    return done.stdout


def test_redis_benchmark_runs_all_its_tests(server: RunningServer) -> None:
    lines = _run(BENCHMARK, server, "-n", "200", "-P", "4", "--csv").splitlines()
    assert len(lines) - 1 == DEFAULT_TESTS
    assert all(float(line.split(",")[1].strip('"')) > 0 for line in lines[1:])


@pytest.mark.parametrize("option", ["--bigkeys", "--memkeys"])
def test_redis_cli_finds_the_largest_keys(server: RunningServer, option: str) -> None:
    with server.connect() as client:
        client.pipeline(
            [
                ["FLUSHALL"],
                ["SETBIT", "bitmap", 1000, 1],
                ["PFADD", "visitors", "a", "b"],
                ["GEOADD", "places", 1, 1, "a", 2, 2, "b"],
                ["RPUSH", "list", *range(100)],
                ["SADD", "set", "a"],
                ["HSET", "hash", "field", "value"],
                ["XADD", "stream", "*", "field", "value"],
            ]
        )
    shown = " ".join(_run(CLI, server, option).split())
    assert "Sampled 7 keys" in shown
    largest = {"string": "bitmap", "zset": "places"} | {
        kind: kind for kind in ("list", "set", "hash", "stream")
    }
    for kind, key in largest.items():
        assert f"Biggest {kind} found '\"{key}\"' has " in shown
