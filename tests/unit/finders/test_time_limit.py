"""The time limit ends a run, whatever that does with signals and exceptions."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import signal
import sys
import time
from types import SimpleNamespace

import pytest

from pyredis_cluster.finders.record.failures import TookTooLong
from pyredis_cluster.testing.finding import time_limit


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
