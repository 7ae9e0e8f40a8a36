"""The search does its expensive work once for a pipeline, and not for each of its commands."""

from unittest.mock import Mock

import pytest

from pyredis_cluster import Server
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.sampling import list_points
from pyredis_cluster.finders.record import caller_finder
from pyredis_cluster.finders.report import progress_lines
from pyredis_cluster.testing.finding.fault_block import install_injector
from pyredis_cluster.testing.finding.search_hooks import default_limit_s

pytest_plugins = "pytester"


def record(work):
    with Server() as server, install_injector(None, FaultChoice(), finds_callers=True) as injector:
        work(server.client())
    return injector.record()


def mark(client):
    pipeline = client.pipeline(transaction=False)
    for number in range(100):
        pipeline.set(f"seen:{number}", 1)
    pipeline.incr("total").execute()


def test_the_caller_of_a_pipeline_is_looked_up_once(monkeypatch):
    describe = Mock(wraps=caller_finder.common_caller)
    monkeypatch.setattr(caller_finder, "common_caller", describe)
    run = record(mark)
    assert describe.call_count == 1
    assert {sent.caller.function.partition("::")[2] for sent in run.requests} == {"mark"}
    assert 0 < run.overhead_s < run.duration_s


def test_a_pipeline_that_begins_with_an_unrecorded_command_has_its_own_caller():
    def work(client):
        client.get("a")
        client.pipeline(transaction=False).ping().get("b").execute()

    first, second = record(work).requests
    assert first.caller.source != second.caller.source


def test_only_a_few_like_commands_get_points_except_in_strict_runs():
    requests = record(mark).requests
    positions = [str(point.at) for point, _ in list_points(requests, ["lost_reply"], max_alike=2)]
    assert positions == ["set:1", "set:2", "set:3", "set:100", "incrby:1"]
    assert len(list(list_points(requests, ["lost_reply"]))) == 101


@pytest.mark.parametrize(
    ("suite_s", "overhead_s", "limit_s"), [(30, 0, 250), (100, 0, 370), (100, 70, 180), (600, 570, 140)]
)
def test_the_time_limit_does_not_grow_with_the_time_for_recording(suite_s, overhead_s, limit_s):
    assert default_limit_s(suite_s, overhead_s) == pytest.approx(limit_s)


@pytest.mark.level(2)
def test_long_planning_shows_progress(search, monkeypatch):
    monkeypatch.setattr(progress_lines, "_INTERVAL_S", 0)
    app = 'def work(client): client.incr("a"); client.incr("b")'
    report = search("def test_it(plain): app.work(plain)", "--redis-fault-kinds=app_crash", app=app)
    report["result"].stdout.fnmatch_lines(["1 of 1 planning run done after * s", "1 of 1 point done *"])
