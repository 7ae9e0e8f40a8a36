"""A test fails if it disturbs servers that nothing uses, while its application runs on other servers."""

import re

import pytest

from tests.support.ports import free_port

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

APPLICATION = """
import os, redis

def visit():
    with redis.from_url(os.environ["REDIS_URL"]) as client:
        assert client.ping()
"""

ONE_SERVER = """
import pytest, redis
from app import visit

pytestmark = pytest.mark.redis_server(config={"enable-fault-command": "yes"})

@pytest.mark.parametrize("disturb", [
    lambda server: server.kill(),
    lambda server: server.stop(),
    lambda server: server.restart(),
    lambda server: server.pause(),
    lambda server: server.faults.error("BUSY later"),
    lambda server: server.faults.drop_connections(),
    lambda server: server.clock.advance(60),
    lambda server: server.run("FAULT", "NODE", server.port, "PAUSE"),
    lambda server: server.client().client_pause(1),
])
def test_wrong(redis_server, disturb):
    disturb(redis_server)
    visit()

@pytest.fixture
def outage(redis_server):
    redis_server.kill()

def test_wrong_in_a_fixture(outage):
    visit()

def test_right_with_a_client(redis_server):
    redis_server.client().set("key", "value")
    redis_server.run("FAULT", "NODE", redis_server.port, "PAUSE")
    visit()

def test_right_with_a_client_that_never_connects(redis_server):
    redis_server.kill()
    with pytest.raises(redis.ConnectionError):
        redis.from_url(redis_server.url).ping()
    visit()

@pytest.fixture
def tidy():
    visit()

def test_right_without_the_application(redis_server, tidy):
    redis_server.kill()
    assert not redis_server.is_up

def test_right_without_a_disturbance(redis_server):
    visit()
"""

GROUPS = """
import asyncio, pytest
from app import visit

pytestmark = [
    pytest.mark.redis_server(seed=1),
    pytest.mark.redis_cluster(primaries=2),
    pytest.mark.redis_sentinel(replicas=1, sentinels=1),
]

def test_wrong_failover_of_a_cluster(redis_cluster):
    redis_cluster.fail_over(redis_cluster.replicas[0])
    visit()

def test_wrong_restart_of_a_replica(redis_cluster):
    redis_cluster.replicas[0].restart()
    redis_cluster.wait_ready()
    visit()

def test_wrong_move(redis_cluster):
    redis_cluster.move_slots([0], redis_cluster.primaries[1])
    visit()

def test_wrong_failover_of_sentinels(redis_sentinel):
    redis_sentinel.fail_over()
    visit()

def test_wrong_async_server(async_redis_server):
    asyncio.run(async_redis_server.restart())
    visit()

def test_wrong_async_cluster(async_redis_cluster):
    async_redis_cluster.partition(async_redis_cluster.nodes[:1], async_redis_cluster.nodes[1:])
    visit()

def test_wrong_async_sentinels(async_redis_sentinel):
    async_redis_sentinel.primary.kill()
    visit()

def test_right_with_a_cluster_client(redis_cluster):
    redis_cluster.fail_over(redis_cluster.replicas[0])
    assert redis_cluster.client().set("key", "value")
    visit()

def test_right_while_only_sentinels_talk_to_the_servers_of_the_application(redis_sentinel):
    redis_sentinel.fail_over()
"""


def check(pytester, ini, tests, advice, *options, application=APPLICATION):
    """Run the `tests`, and require that exactly those with `wrong` in their names fail, with `advice`."""
    pytester.makeini(f"[pytest]\n{ini}")
    pytester.makepyfile(app=application, test_it=tests)
    output = pytester.runpytest_subprocess("-rA", "-p", "no:asyncio", *options, timeout=120).stdout.str()
    outcomes = re.findall(r"^(PASSED|FAILED|ERROR) test_it.py::test_(right|wrong)", output, re.MULTILINE)
    assert set(outcomes) == {("PASSED", "right"), ("FAILED", "wrong")}, output
    reasons = re.findall(r"^`.*` has not reached the application: (.*)", output, re.MULTILINE)
    assert len(reasons) == outcomes.count(("FAILED", "wrong")), output
    assert all(re.search(advice, reason) for reason in reasons), output


def test_an_application_with_a_variable(pytester):
    check(pytester, "redis_server_env = REDIS_URL", ONE_SERVER, "set `redis_server_options` in the ini file")


@pytest.mark.level(3)
@pytest.mark.parametrize("workers", ["0", "1"])
def test_an_application_with_a_fixed_port(pytester, monkeypatch, workers):
    port = free_port()
    monkeypatch.setenv("REDIS_URL", f"redis://127.0.0.1:{port}")
    check(pytester, f"redis_server_port = {port}", ONE_SERVER, "set `redis_server_options`", "-n", workers)


@pytest.mark.level(3)
def test_an_application_with_fakeredis(pytester):
    application = "import fakeredis\ndef visit(): assert fakeredis.FakeRedis().ping()"
    check(pytester, "", ONE_SERVER, "connected = False", "--redis-replace-fakeredis", application=application)


def test_each_fixture(pytester):
    ini = "redis_server_env = REDIS_URL\nredis_cluster_env = CLUSTER_URL\nredis_sentinel_env = PRIMARY_URL"
    check(pytester, ini, GROUPS, "set `redis_(server|cluster|sentinel)_options`")


@pytest.mark.level(3)
def test_the_bug_search_adds_no_failure(pytester):
    options = ("--redis-find-bugs", "-k", "a_fixture or never_connects")
    check(pytester, "redis_server_env = REDIS_URL", ONE_SERVER, "redis_server_options", *options)
