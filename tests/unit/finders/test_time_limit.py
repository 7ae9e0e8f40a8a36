"""The time limit ends a run, whatever that does with signals and exceptions."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import signal
import sys
import threading
import time
from types import SimpleNamespace

import pytest

from pyredis_cluster import ClusterCheck, Server
from pyredis_cluster.finders.record.failures import TookTooLong
from pyredis_cluster.testing.finding import time_limit
from pyredis_cluster.testing.finding.saved_data import save_data
from pyredis_cluster.testing.servers import interception
from pyredis_cluster.testing.servers.interception import EVERYWHERE, Interception


async def busy():
    for _ in range(2000):
        time.sleep(0.005)  # noqa: ASYNC251
        await asyncio.sleep(0)


def with_another_task():
    async def work():
        task = asyncio.ensure_future(busy())
        await asyncio.sleep(10)
        task.cancel()

    asyncio.run(work())


def with_handlers_of_a_worker():
    before = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        for _ in range(1000):
            time.sleep(0.01)
    finally:
        signal.signal(signal.SIGINT, before)


def catching_everything():
    for _ in range(100):
        try:  # noqa: SIM105
            time.sleep(0.1)
        except BaseException:
            pass


def suppressing_everything():
    for _ in range(100):
        with contextlib.suppress(BaseException):
            time.sleep(0.1)


@pytest.mark.parametrize(
    "run", [with_another_task, with_handlers_of_a_worker, catching_everything, suppressing_everything]
)
def test_the_time_limit_stops_even_code_that_catches_everything_and_restores_the_trace_function(
    run, monkeypatch
):
    monkeypatch.setattr(time_limit, "_AGAIN_S", 0.02)
    texts, tracer = [], sys.gettrace()
    with pytest.raises(TookTooLong), time_limit.raise_after(0.05, texts.append):
        run()
    assert sys.exception() is None
    assert (texts, sys.gettrace()) == (["the test timed out after 0.05 s"], tracer)


async def block():
    for _ in range(1000):
        time.sleep(0.01)  # noqa: ASYNC251


def test_a_task_stopped_by_the_time_limit_logs_no_never_retrieved_message(caplog):
    async def work():
        await asyncio.wait([asyncio.create_task(block())])

    with contextlib.suppress(TookTooLong), time_limit.raise_after(0.05, lambda text: None):
        asyncio.run(work())
    gc.collect()
    assert "never retrieved" not in caplog.text


def test_a_task_that_awaits_the_interrupted_one_is_not_logged(caplog):
    async def wait_for_work():
        await asyncio.create_task(block())

    with asyncio.Runner() as runner:
        with contextlib.suppress(TookTooLong), time_limit.raise_after(0.05, lambda text: None):
            runner.run(wait_for_work())
        with contextlib.suppress(TookTooLong):  # The teardown of a fixture lets the waiting task go on.
            runner.run(asyncio.sleep(0))
    gc.collect()
    assert "never retrieved" not in caplog.text


@pytest.mark.parametrize(
    ("excused_s", "waits_s"), [([0], [10]), ([4, 6, 6], [10, 4, 2]), ([99, 99], [10, 20])]
)
def test_time_spent_injecting_faults_extends_the_time_limit_by_at_most_twice_the_limit(excused_s, waits_s):
    waited = []
    time_limit._wait_for_limit(SimpleNamespace(wait=waited.append), 10, iter(excused_s).__next__)
    assert waited == waits_s


def hang():
    for _ in range(1000):
        time.sleep(0.01)


def run_and_hang(tool):
    with tool():
        pass
    hang()


def stall_servers(monkeypatch, until, *, step):
    """Make the servers' thread wait for an event in the middle of the "setup" or "cleanup" of a tool."""
    install = Interception._install

    def install_slowly(self, group):
        if bool(self.interceptors) == (step == "setup"):
            assert until.wait(30)
        install(self, group)

    monkeypatch.setattr(Interception, "_install", install_slowly)


def list_interceptors(*servers):
    on_servers = [each for server in servers for each in server._node.server.state.interceptors]
    return [*EVERYWHERE.interceptors, *on_servers]


@pytest.mark.parametrize("step", ["setup", "cleanup"])
@pytest.mark.parametrize("tool", [save_data, ClusterCheck])
def test_a_timeout_during_our_own_setup_or_cleanup_leaves_nothing_installed(monkeypatch, tool, step):
    monkeypatch.setattr(time_limit, "_AGAIN_S", 0.1)
    has_timed_out = threading.Event()
    with Server() as first, Server() as second:
        stall_servers(monkeypatch, has_timed_out, step=step)
        with pytest.raises(TookTooLong), time_limit.raise_after(0.05, lambda text: has_timed_out.set()):
            run_and_hang(tool)
        assert list_interceptors(first, second) == []


def test_our_own_setup_is_interrupted_and_undone_if_it_outlasts_its_grace(monkeypatch):
    monkeypatch.setattr(time_limit, "_AGAIN_S", 0.01)

    def hang_in_setup(*_):
        if EVERYWHERE.interceptors:
            hang()

    with Server() as server:
        monkeypatch.setattr(interception, "call_in_server_thread", hang_in_setup)
        with pytest.raises(TookTooLong), time_limit.raise_after(0.05, lambda text: None), save_data():
            pytest.fail("the setup was not interrupted")
        assert list_interceptors(server) == []
