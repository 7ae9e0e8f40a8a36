"""What keeps calls from being searched for races, what does not, and what the report then advises."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from pyredis_cluster.finders.guard.policy import SideEffectRefused
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME, TimeBudget
from pyredis_cluster.finders.points import parse_point
from pyredis_cluster.finders.record.failures import Failure, TookTooLong, is_ordinary_error
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.testing.finding import concurrent_calls
from pyredis_cluster.testing.finding.pair_runs import PairRuns

pytest_plugins = "pytester"

RACES = "--redis-fault-kinds=concurrent_call"
REPAIR = """
import warnings
log = logging.getLogger("runs")

def count(r): r.incr("runs")
def read(r):
    if r.get("runs") is None:
        log.error("the counter is gone")
        if IS_LOUD: warnings.warn("the counter is gone", DeprecationWarning)
        r.set("runs", 0)
"""
COUNT = """
import subprocess, sys
def count(r, then=lambda: None):
    r.set("n", int(r.get("n") or 0) + 1)
    then()
def count_and_start(r): count(r, lambda: subprocess.run([sys.executable, "-S", "-c", ""]))
"""


@pytest.fixture
def searched_tests(monkeypatch):
    """The name of the test of each race search, in order."""
    names = []
    run = PairRuns.run

    def note_and_run(self, item, spec):
        names.append(item.name)
        return run(self, item, spec)

    monkeypatch.setattr(PairRuns, "run", note_and_run)
    return names


@pytest.mark.level(2)
@pytest.mark.parametrize(
    "block",
    [
        "case.assertLogs('runs')",
        "case.assertNoLogs('runs', 'CRITICAL')",
        "caplog.at_level('DEBUG', 'runs')",
        "case.assertWarns(DeprecationWarning)",
        "pytest.warns(DeprecationWarning)",
        "pytest.deprecated_call()",
    ],
)
def test_capturing_logs_or_warnings_around_one_call_does_not_hide_its_race_with_another(search, block):
    suite = f"""
    def test_it(plain, caplog):
        case = unittest.TestCase()
        app.count(plain)
        plain.delete("runs")
        with {block}:
            app.read(plain)
    """
    report = search(suite, RACES, app=REPAIR.replace("IS_LOUD", str("runs" not in block)))
    assert report["rules"] == ["race_condition"]


@pytest.mark.level(2)
def test_a_call_that_is_moved_out_of_assert_logs_does_not_reach_a_handler_that_sends(search):
    app = """
    sent = []
    class Pager(logging.Handler):
        def emit(self, record): sent.append(record)
    log = logging.getLogger("pager")

    def alarm(r): r.incr("n"); log.error("fire")
    def reset(r): r.get("n"); r.set("m", 0)
    """
    suite = """
    def test_it(plain, monkeypatch):
        monkeypatch.setattr(app.log, "handlers", [app.Pager()])
        with unittest.TestCase().assertLogs("pager"):
            app.alarm(plain)
        app.reset(plain)

    def teardown_function():
        if app.sent:
            pytest.exit("sent")
    """
    report = search(suite, RACES, app=app)
    (reason,) = report["not_reached"]
    assert reason.startswith("a repeated call would log to a Pager")


@pytest.mark.level(2)
def test_a_race_is_found_in_a_call_that_refuses_with_a_base_exception(search):
    app = """
    class Full(BaseException): pass
    def enqueue(r):
        if r.llen("jobs"):
            raise Full
        r.rpush("jobs", "a")
    """
    report = search("def test_it(plain): app.enqueue(plain)", RACES, app=app)
    assert [(each["level"], each["function"]) for each in report["findings"]] == [("error", "enqueue")]


class Full(BaseException):
    pass


@pytest.mark.parametrize(
    "stop",
    [
        KeyboardInterrupt,
        SystemExit,
        GeneratorExit,
        asyncio.CancelledError,
        pytest.fail.Exception,
        pytest.skip.Exception,
        SideEffectRefused,
        TookTooLong,
    ],
)
def test_an_exception_that_stops_a_call_or_test_is_no_result_of_the_call(stop):
    assert not is_ordinary_error(stop())
    assert not is_ordinary_error(BaseExceptionGroup("", [Full(), stop()]))


def test_a_base_exception_of_the_application_is_no_failed_assertion():
    assert "AssertionError" not in Failure.from_exception(Full()).classes


@pytest.mark.level(2)
def test_calls_that_have_hung_twice_are_not_tried_in_further_tests(search, searched_tests, monkeypatch):
    monkeypatch.setattr(concurrent_calls, "_TIMEOUT_S", 0.05)
    app = """
    async def count(r, condition):
        async with condition:
            await r.set("n", int(await r.get("n") or 0) + 1)
    """
    suite = """
    @pytest.mark.parametrize("number", range(3))
    def test_it(redis_server, number):
        async def main():
            async with redis.asyncio.from_url(redis_server.url) as r:
                await app.count(r, asyncio.Condition())
        asyncio.run(main())
    """
    report = search(suite, RACES, app=app)
    assert len(searched_tests) == 2
    assert report["left_out"] == {"because the two calls fail or hang even one after the other": 1}


def test_a_fault_that_would_hang_again_is_not_blamed_on_the_time_limit():
    step = SimpleNamespace(
        test=SimpleNamespace(run=Run()), point=parse_point("lost_reply:get:1"), site="app.py:1"
    )
    time = TimeBudget(FaultChoice(), limit_s=-1, is_hurried=True)
    assert time.find_obstacle(step, hangs=0) == OUT_OF_TIME
    assert time.find_obstacle(step, hangs=1).advice.startswith("Fix the hang")


@pytest.mark.level(2)
@pytest.mark.parametrize("limit", ["--redis-fault-budget=1", "--redis-find-bugs-time=1000"])
def test_a_higher_limit_is_advised_only_for_calls_that_have_met_no_other_obstacle(
    search, searched_tests, monkeypatch, limit
):
    if "time" in limit:
        monkeypatch.setattr(TimeBudget, "left_s", property(lambda _: -1 if searched_tests else 1000))
    app = f"{COUNT}\ndef other(r): r.get('m'); r.set('m', 1)"
    suite = """
    def test_a(plain): app.count_and_start(plain)
    def test_b(plain): app.count_and_start(plain)
    def test_x(plain): app.other(plain)
    """
    report = search(suite, RACES, limit, app=app)
    assert [(each["function"], each["advice"][:12]) for each in report["unchecked"]] == [
        ("app.py::count", "Replace that"),
        ("app.py::other", "Set a higher"),
    ]
