"""The fixtures and the bug finders in a process that gevent patches, before or after their start."""

from __future__ import annotations

import re
import subprocess
import sys

import pytest

pytestmark = pytest.mark.level(3)

PATCHES = [
    pytest.param("", id="threads_patched"),
    pytest.param("thread=False", id="threads_unpatched"),
]
PLACES = ["before_pytest", "conftest", "application", "test"]
SEARCH = ("--redis-find-bugs", "--redis-find-bugs-time=100")

SHOP = """
import os, gevent, redis

def connect(**options):
    return redis.from_url(os.environ["REDIS_URL"], **options)

def buy(client):
    client.set("stock", int(client.get("stock") or 5) - 1)

def lock(client):
    client.set("lock", 1, nx=True)
    client.expire("lock", 60)

def move(client):
    client.mget("a", "b")

def move_in_greenlet(client):
    gevent.spawn(lambda: client.mget("c", "d")).get()

def count(client):
    client.incr("count")

def count_until_it_works(client):
    while True:
        try:
            return client.incr("count")
        except redis.ConnectionError:
            sleep_through_errors()

def sleep_through_errors():
    while True:
        try:
            gevent.sleep(1000)
        except BaseException:
            pass

def count_in_busy_greenlet(client):
    def work():
        try:
            client.incr("count")
        except redis.ConnectionError:
            while True:
                pass
    gevent.spawn(work).join()
"""


@pytest.fixture
def run(tmp_path):
    """Returns a function that runs pytest on one test of the application `shop`, and returns the output."""

    def run_test(body, *options, place="application", arguments="", fixtures=""):
        code = dict.fromkeys(PLACES, "")
        code[place] = f"from gevent import monkey; monkey.patch_all({arguments})"
        (tmp_path / "conftest.py").write_text(code["conftest"])
        (tmp_path / "shop.py").write_text(code["application"] + SHOP)
        (tmp_path / "patching.py").write_text(code["test"])
        imports = "" if place == "test" else "import shop"
        lines = "\n    ".join(["import patching, shop", *body.strip().splitlines()])
        (tmp_path / "test_shop.py").write_text(f"{imports}\ndef test_shop({fixtures}):\n    {lines}\n")
        (tmp_path / "pytest.ini").write_text("[pytest]\nredis_server_env = REDIS_URL\n")
        program = f"{code['before_pytest']}\nimport pytest, sys; sys.exit(pytest.main())"
        plugins = ("--disable-plugin-autoload", "-p", "pyredis_cluster.testing.plugin")
        command = [sys.executable, "-c", program, "-q", "--color=no", *plugins, *options]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60)
        assert not done.stderr, done.stdout + done.stderr
        return done.stdout

    return run_test


@pytest.mark.level(2)
def test_an_application_that_begins_with_the_patch_reaches_the_server_in_its_environment(run):
    assert "1 passed in" in run("assert shop.connect().incr('visits') == 1", "-W", "error")


@pytest.mark.parametrize("arguments", PATCHES)
@pytest.mark.parametrize("place", PLACES)
def test_the_fixtures_work_wherever_gevent_patches(run, place, arguments):
    body = """
assert shop.connect().incr("visits") == 1
with redis_cluster.client() as client:
    client.set("key", "value")
    redis_cluster.fail_over(redis_cluster.replicas_for("key")[0])
    assert client.get("key") == b"value"
redis_server.restart()
assert shop.connect().ping()
"""
    fixtures = "redis_server, redis_cluster"
    output = run(body, "-o", "log_level=DEBUG", place=place, arguments=arguments, fixtures=fixtures)
    assert re.match(r"1 passed(, 1 warning)? in", output.splitlines()[-1]), output


@pytest.mark.parametrize("arguments", PATCHES)
def test_servers_with_files_and_host_names_keep_working_after_the_patch_and_leak_nothing(tmp_path, arguments):
    (tmp_path / "patching.py").write_text(f"from gevent import monkey; monkey.patch_all({arguments})")
    program = """
import os
from pyredis_cluster import Server

def write_and_replicate(primary):
    with Server() as replica, primary.client() as client:
        replica.run("REPLICAOF", "localhost", primary.port)
        client.incr("count")
        while client.execute_command("WAITAOF", 1, 0, 0) != [1, 0] or not client.wait(1, 100):
            pass
    primary.restart()

with Server(config={"dir": ".", "appendonly": True, "repl-diskless-sync-delay": 0}) as server:
    write_and_replicate(server)
    import patching
    counts = []
    for _ in range(3):
        write_and_replicate(server)
        counts.append(sum(os.path.isdir(f"/dev/fd/{fd}") for fd in os.listdir("/dev/fd")))
    assert len(set(counts)) == 1, counts
    assert server.run("GET", "count") == b"4"
"""
    command = [sys.executable, "-W", "ignore:Monkey-patching ssl", "-c", program]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("arguments", PATCHES)
def test_the_cluster_check_names_the_call_sites_in_waiting_greenlets(run, arguments):
    body = "shop.move(shop.connect())\nshop.move_in_greenlet(shop.connect())"
    output = run(body, "--redis-cluster-check", arguments=arguments)
    assert "shop.py:15" in output
    assert "shop.py:18" in output


@pytest.mark.parametrize("arguments", PATCHES)
@pytest.mark.parametrize("place", PLACES)
def test_the_search_finds_a_crash_bug_and_names_gevent_as_the_reason_to_skip_races(run, place, arguments):
    body = "shop.buy(shop.connect())\nshop.lock(shop.connect())"
    kinds = "--redis-fault-kinds=concurrent_call,app_crash,lost_reply"
    output = run(body, *SEARCH, kinds, place=place, arguments=arguments)
    assert "1 error and" in output
    assert "error lost_ttl: a key loses its TTL at shop.py:11" in output
    assert "Disabled the race search, because gevent's monkey patch hides side effects." in output
    assert "Not checked for races in 1 function: gevent's monkey patch hides side effects." in output


@pytest.mark.parametrize("arguments", PATCHES)
def test_the_search_ends_a_run_that_waits_on_a_silent_connection(run, arguments):
    body = "shop.count(shop.connect(socket_timeout=None, socket_keepalive=False))"
    output = run(body, *SEARCH, "--redis-fault-kinds=black_hole", arguments=arguments)
    assert "warning no_timeout" in output
    assert "shop.py:21" in output


@pytest.mark.parametrize("arguments", PATCHES)
@pytest.mark.parametrize("function", ["count_until_it_works", "count_in_busy_greenlet"])
def test_the_time_limit_ends_a_fault_run_that_sleeps_or_spins(run, function, arguments):
    options = ("--redis-faults", "--redis-fault-kinds=lost_request", "--redis-fault-timeout=2")
    body = f"shop.{function}(shop.connect())"
    assert "the test timed out after 2 s" in run(body, *options, arguments=arguments)


def test_try_interleavings_finds_a_race(run):
    body = """
from pyredis_cluster import try_interleavings
client = shop.connect()
buy = lambda: shop.buy(client)
try_interleavings(buy, buy, check=lambda _: client.get("stock") == b"3")
"""
    output = run(body)
    assert "1 failed" in output
    assert output.count("SET stock 4") >= 2
