"""One-time work is not counted as the time of a command."""

from __future__ import annotations

import contextlib
import json
import re
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from pyredis_cluster import Server
from pyredis_cluster.warm_up import WarmUp
from tests.support.first_calls import JUMP_S
from tests.support.inprocess import Harness, ManualClock


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture
def warm_up(clock: ManualClock) -> WarmUp:
    warm_up = WarmUp()
    warm_up.clock_ns = clock.monotonic_ns
    return warm_up


def test_nested_periods_are_subtracted_once(clock: ManualClock, warm_up: WarmUp) -> None:
    clock.now_us += 1
    with warm_up.period():
        with warm_up.period():
            clock.now_us += 10
        clock.now_us += 100
        with warm_up.period():
            clock.now_us += 1000
    clock.now_us += 2
    with contextlib.suppress(ImportError), warm_up.period():
        clock.now_us += 10_000
        raise ImportError
    assert warm_up.subtract_from(11_113_000) == 3000


def test_work_before_a_command_is_not_subtracted(clock: ManualClock, warm_up: WarmUp) -> None:
    with warm_up.period():
        clock.now_us += 100
    clock.now_us += 20
    assert warm_up.subtract_from(20_000) == 20_000
    assert warm_up.subtract_from(25_000) == 20_000


def test_work_of_another_thread_is_not_subtracted(clock: ManualClock, warm_up: WarmUp) -> None:
    @warm_up.period()
    def work() -> None:
        clock.now_us += 100

    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    assert warm_up.subtract_from(100_000) == 100_000


def test_command_docs_is_built_again_after_a_rename() -> None:
    harness = Harness()
    assert b"get" in harness.run("COMMAND DOCS")
    harness.state.table.rename(b"get", b"")
    assert b"get" not in harness.run("COMMAND DOCS")


@pytest.mark.level(2)
def test_slow_commands_are_logged_at_their_first_call() -> None:
    busy = "local n = 0 for i = 1, 2e6 do n = n + i end return 1"
    with Server(config={"enable-debug-command": "yes", "slowlog-log-slower-than": 1000}) as server:
        client = server.client()
        client.eval(busy, 0)
        client.execute_command("DEBUG", "SLEEP", "0.002")
        logged = [entry["command"].split()[0] for entry in client.slowlog_get(100)]
    assert {b"EVAL", b"DEBUG"} <= set(logged)


@pytest.mark.level(2)
@pytest.mark.parametrize("version", ["7.2", "8"])
def test_first_calls_have_no_warm_up_in_their_times(version: str) -> None:
    argv = [sys.executable, "-m", "tests.support.first_calls", version]
    done = subprocess.run(argv, cwd=Path(__file__).parents[2], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)
    assert result["jumps"] > 20
    assert result["slow"] == []
    assert not {"command", "fast-command"} & set(result["events"])
    times_us = [float(number) for number in re.findall(r"(?:usec|p99\.9)=([\d.]+)", result["info"])]
    assert len(times_us) > 200
    assert max(times_us) < JUMP_S * 10**6 / 2
