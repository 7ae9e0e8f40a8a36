"""No injection point takes the time of the others, and our own limits are never blamed on the user."""

import itertools
import time
from types import SimpleNamespace

import pytest

from pyredis_cluster import Server, try_interleavings
from pyredis_cluster.finders import race_search, time_share
from pyredis_cluster.finders.inject import load_timeout
from pyredis_cluster.finders.inject.schedule import Schedule
from pyredis_cluster.finders.plan.time_budget import OUT_OF_SHARE, OUT_OF_TIME, TimeBudget
from pyredis_cluster.finders.points import NotReachedError
from pyredis_cluster.finders.report.results import Results

pytest_plugins = "pytester"

SUITE = """
@pytest.fixture
def state(): return []

def test_it(plain, state): app.work(plain, state)
"""
SLOW_HANDLER = """
def work(client, state):
    try:
        client.get("a")
    except redis.ConnectionError:
        time.sleep(60)
"""
SLOW_SECOND_CALL = """
def work(client, state):
    if state:
        time.sleep(60)
    state.append(1)
    client.get("a")
"""
SLOW_PAIR = """
def work(client, state):
    count = int(client.get("a") or 0)
    if count:
        time.sleep(60)
    client.set("a", count + 1)
"""


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("app", "kind"),
    [(SLOW_HANDLER, "lost_request"), (SLOW_SECOND_CALL, "lost_request"), (SLOW_PAIR, "concurrent_call")],
    ids=["run", "second call", "pair"],
)
def test_an_injection_point_that_takes_too_long_is_retried_until_the_time_is_up(
    search, monkeypatch, app, kind
):
    monkeypatch.setattr(TimeBudget, "share_s", lambda self, step: 1.0)
    report = search(SUITE, f"--redis-fault-kinds={kind}", "--redis-find-bugs-time=2", app=app)
    assert report["findings"] == report["flaky"] == report["unrepeatable"] == []
    assert [each["reason"] for each in report["unchecked"]] == [OUT_OF_TIME.reason]


COUNTERS = "".join(
    f"def count_{name}(client): client.set('{name}', int(client.get('{name}') or 0) + 1)\n" for name in "abc"
)
COUNTER_SUITE = """
@pytest.mark.parametrize("name", "abc")
def test_it(plain, name):
    getattr(app, f"count_{name}")(plain)
"""


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("should_postpone", lambda self, step: True),
        ("has_half_left", False),
        ("share_s", lambda self, step: 60 if self._overruns[step.test, step.point] else 0),
    ],
    ids=["share of the kind", "share of tracing", "share of the point"],
)
def test_a_used_up_share_drops_no_point_while_time_is_left(search, monkeypatch, name, value):
    monkeypatch.setattr(TimeBudget, name, value)
    report = search(
        "def test_it(plain): app.count_a(plain)", "--redis-fault-kinds=concurrent_call", app=COUNTERS
    )
    assert report["rules"] == ["race_condition"]
    assert (report["points"], report["tried"], report["unchecked"]) == (1, 1, [])


@pytest.mark.level(3)
def test_each_function_gets_a_race_and_a_lost_reply_before_any_other_fault(search):
    kinds = "--redis-fault-kinds=lost_request,lost_reply,outage,concurrent_call"
    report = search(COUNTER_SUITE, kinds, "--redis-fault-budget=6", app=COUNTERS)
    assert {each["kind"] for each in report["unchecked"]} == {"lost_request", "outage"}


@pytest.mark.level(2)
def test_the_first_try_of_expiry_in_each_function_comes_between_a_check_and_its_use(search):
    function = """
def read{0}(client):
    client.set("seen{0}", 1, ex=60)
    client.incr("seen{0}")
    if client.exists("n{0}"):
        return int(client.get("n{0}"))
"""
    test = 'def test_{0}(plain): plain.set("n{0}", 1, ex=600); app.read{0}(plain)\n'
    options = "--redis-fault-kinds=lost_request,restart,expiry", "--redis-fault-budget=3"
    report = search("".join(map(test.format, "abc")), *options, app="".join(map(function.format, "abc")))
    assert [finding["function"] for finding in report["findings"]] == ["reada", "readb", "readc"]


@pytest.mark.parametrize(("tests", "is_error"), [(45, False), (12, False), (11, True)])
def test_unrepeatable_tests_fail_the_search_only_if_they_are_the_majority(tests, is_error):
    results = Results(tests=tests, unrepeatable=list("abcdef"))
    results.check_repeatability()
    assert bool(results.errors) == is_error


@pytest.mark.level(2)
def test_a_race_is_still_reported_if_its_injection_point_then_runs_out_of_time(search, monkeypatch):
    clock = SimpleNamespace(monotonic=time.monotonic)

    def choose_pauses(*runs):
        yield 1
        clock.monotonic = lambda: time.monotonic() + 1000
        raise NotReachedError(race_search.NOT_SERIAL)

    monkeypatch.setattr(time_share, "real_time", clock)
    monkeypatch.setattr(race_search, "choose_pauses", choose_pauses)
    app = SLOW_PAIR.replace("time.sleep(60)", "pass")
    report = search(SUITE, "--redis-fault-kinds=concurrent_call", app=app)
    assert [each["rule"] for each in report["findings"]] == ["race_condition"]
    assert [each["reason"] for each in report["unchecked"]] == [OUT_OF_SHARE.reason]


@pytest.mark.level(2)
def test_try_interleavings_times_out_on_a_call_that_polls_with_blpop():
    with Server() as server:
        client = server.client()

        def enter():
            for _ in range(200):
                if client.set("room", 1, nx=True):
                    return
                client.blpop("free", 0.02)

        with pytest.raises(AssertionError, match="without making progress"):
            try_interleavings(enter, enter, check=lambda results: None, interruptions=0, timeout_s=0.3)


@pytest.mark.parametrize(("used_s", "limit_s"), [(2, 1), (1, 1), (0.5, 2), (0, 10)])
def test_load_aware_timeout_waits_longer_when_the_process_gets_less_cpu_time(monkeypatch, used_s, limit_s):
    monkeypatch.setattr(load_timeout, "monotonic", itertools.count().__next__)
    monkeypatch.setattr(load_timeout, "process_time", itertools.count(step=used_s).__next__)
    assert not load_timeout.LoadAwareTimeout().is_exceeded(limit_s - 0.1, 1)
    assert load_timeout.LoadAwareTimeout().is_exceeded(limit_s + 0.1, 1)


@pytest.mark.level(2)
@pytest.mark.parametrize(
    "options",
    [
        ["--redis-find-bugs-time=1"],
        ["-o", "redis_find_bugs_time=1", "--redis-fault-budget=50"],
        ["-o", "redis_find_bugs_time=600", "--redis-find-bugs-time=1", "-p", "xdist.plugin", "-n", "2"],
    ],
    ids=["option", "ini and budget", "xdist"],
)
def test_search_time_limit_stops_the_current_run_and_skips_the_rest(search, options):
    report = search(SUITE, *options, app=SLOW_HANDLER)
    assert (report["findings"], report["out_of_time"]) == ([], True)
    assert report["left_out"] == {OUT_OF_TIME.reason: 2}
    assert report["functions"]["not_checked"] == ["app.py::work"]
    report["result"].stdout.fnmatch_lines(["No fault was tried, because the time ran out."])


COUNTER_WITH_ONE_DELAY = """
from pyredis_cluster.finders.record.gates import GATE

delays_s = [1.0]

def count(client):
    schedule = getattr(GATE.get(), "_schedule", None)
    if delays_s and schedule and not schedule._is_serial:
        time.sleep(delays_s.pop())
    client.set("a", int(client.get("a") or 0) + 1)
"""


@pytest.mark.level(2)
def test_a_call_that_is_slow_once_does_not_hide_its_race(search):
    suite = "def test_it(plain): app.count(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", app=COUNTER_WITH_ONE_DELAY)
    assert report["rules"] == ["race_condition"]


def test_a_pause_of_the_whole_process_neither_ends_a_turn_nor_aborts_the_calls():
    now_s = 0
    schedule = Schedule(2, [0, 1], lambda: now_s, timeout_s=1.5, is_serial=False)
    schedule.load_timeout.slowdown = 1
    with schedule.changed:
        assert schedule.take_turn(0, None)
        now_s = 10
        assert not schedule.take_turn(1, None)
        now_s = 10.6
        assert schedule.take_turn(1, None)
        now_s = 20
        assert not schedule.is_overdue
        now_s = 21.6
        assert schedule.is_overdue
