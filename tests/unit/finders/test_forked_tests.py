"""The bug finders check a test that runs in a forked process, or name it."""

from __future__ import annotations

import json
import sys

import pytest

pytest_plugins = "pytester"

pytestmark = [pytest.mark.level(2), pytest.mark.skipif(sys.platform != "linux", reason="needs fork")]

WITH_XDIST = pytest.param("-n1", marks=pytest.mark.level(3))
FORKING_PLUGIN = """
import marshal, os, pytest
from _pytest.runner import runtestprotocol

def pytest_addoption(parser):
    parser.addoption("--forked", action="store_true")

@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    if item.config.option.forked or item.get_closest_marker("forked"):
        file = item.config.rootpath / "reports"
        if not (child := os.fork()):
            file.write_bytes(marshal.dumps([each._to_json() for each in runtestprotocol(item, log=False)]))
            os._exit(0)
        for each in [] if os.waitpid(child, 0)[1] else marshal.loads(file.read_bytes()):
            item.ihook.pytest_runtest_logreport(report=pytest.TestReport._from_json(each))
        item.session._setupstate.teardown_exact(nextitem)
        return True
"""


def run(pytester, *options):
    pytester.makeconftest(FORKING_PLUGIN)
    return pytester.runpytest_subprocess("-pno:asyncio", "-pno:pytest_forked", "-omarkers=forked", *options)


def listed(result):
    lines = result.stdout.get_lines_after("*, because * forked process*:")
    return [line.partition("::")[2] for line in lines if line.startswith("  test_it.py")]


@pytest.mark.parametrize("option", ["-q", "--forked", "-oredis_server_env=URL", WITH_XDIST])
def test_the_cluster_check_counts_requests_of_forked_tests_once_and_lists_a_crashed_test(pytester, option):
    pytester.makepyfile(
        test_it="""
    import os, pytest, redis

    @pytest.fixture
    def client(request):
        return redis.from_url(os.environ.get("URL") or request.getfixturevalue("redis_server").url)

    def test_plain(client):
        client.sinter("a", "b")

    @pytest.mark.forked
    def test_forked(client):
        client.sunion("a", "b")

    @pytest.mark.forked
    @pytest.mark.redis_cluster_allow
    def test_allowed(client):
        client.sdiff("a", "b")

    @pytest.mark.forked
    @pytest.mark.skip
    def test_skipped():
        pass

    @pytest.mark.forked
    def test_crash():
        os._exit(1)
    """
    )
    result = run(pytester, "--redis-cluster-check-json=report.json", option)
    report = json.loads((pytester.path / "report.json").read_text("utf-8"))
    assert (result.ret, report["requests"], report["allowed"]) == (1, 3, 1)
    assert [(each["command"], each["count"], each["tests"]) for each in report["errors"]] == [
        ("SINTER", 1, ["test_it.py::test_plain"]),
        ("SUNION", 1, ["test_it.py::test_forked"]),
    ]
    assert listed(result) == ["test_crash"]


@pytest.mark.parametrize("workers", ["-q", WITH_XDIST])
@pytest.mark.parametrize("finder", ["--redis-find-bugs", "--redis-faults"])
def test_a_forked_test_runs_without_faults_and_is_listed_in_the_report(pytester, finder, workers):
    pytester.makepyfile(
        test_it="""
    import contextlib, os, pytest, redis

    PARENT = os.getpid()

    @pytest.fixture(scope="session")
    def resource():
        yield
        os.mkdir("released")

    @pytest.mark.forked
    def test_forked(redis_server, resource):
        assert redis_server.client().incr("a") == 1 and os.getpid() != PARENT

    @pytest.mark.forked
    @pytest.mark.skip
    def test_skipped():
        pass

    def test_plain(redis_server):
        with contextlib.suppress(redis.RedisError):
            redis_server.client().get("a")
    """
    )
    result = run(pytester, finder, "--redis-fault-kinds=lost_reply", workers)
    assert (result.ret, listed(result)) == (0, ["test_forked"])
    assert (pytester.path / "released").exists()


@pytest.mark.parametrize("finder", ["--redis-find-bugs", "--redis-faults"])
def test_find_bugs_and_faults_options_are_refused_together_with_the_forked_option(pytester, finder):
    run(pytester, finder, "--forked").stderr.fnmatch_lines(["*leave out --forked"])
