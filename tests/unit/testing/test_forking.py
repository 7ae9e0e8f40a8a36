"""Tests that fork while servers run in their process."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import stat
import sys

import pytest

from pyredis_cluster import Server

pytest_plugins = "pytester"

pytestmark = [
    pytest.mark.skipif(not os.path.exists("/proc/self"), reason="needs fork and /proc"),
    pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning"),
]


@contextlib.contextmanager
def child(work=lambda: None):
    """Fork a process that lives until the block ends, and then calls `work`."""
    read_end, write_end = os.pipe()
    if not (process_id := os.fork()):
        try:
            os.close(write_end)
            os.read(read_end, 1)
            work()
        finally:
            os._exit(sys.exception() is not None)
    try:
        yield process_id
    finally:
        os.close(read_end)
        os.close(write_end)
        assert os.waitpid(process_id, 0)[1] == 0


def open_sockets(process_id):
    found = set()
    for name in os.listdir(f"/proc/{process_id}/fd"):
        with contextlib.suppress(FileNotFoundError):
            if stat.S_ISSOCK((status := os.stat(f"/proc/{process_id}/fd/{name}")).st_mode):
                found.add(status.st_ino)
    return found


def test_a_server_can_restart_while_a_forked_child_is_alive_and_then_serves_the_child(redis_server):
    with redis_server.client() as client:
        client.ping()
        with child(lambda: client.incr("n")):
            redis_server.restart()
    assert redis_server.run("GET", "n") == b"1"


def test_a_forked_child_inherits_only_client_sockets(redis_server):
    before = open_sockets(os.getpid())
    with Server() as server, server.client() as direct, socket.create_connection((server.host, server.port)):
        direct.ping()
        with child() as process_id:
            server.run("PING")
            assert len(open_sockets(process_id) - before) == 2


@pytest.mark.level(2)
def test_the_exit_of_a_forked_child_does_not_stop_the_parents_servers(pytester):
    script = pytester.makepyfile("""
        import os, sys
        from pyredis_cluster import Server

        with Server(tls=True) as server:
            if not os.fork():
                with Server():
                    sys.exit()
            assert os.wait()[1] == 0
            assert server.client().ping()
    """)
    assert pytester.run(sys.executable, script, timeout=60).ret == 0


@pytest.mark.level(3)
def test_bug_finder_reruns_kill_leftover_child_processes_but_not_those_of_module_fixtures(pytester):
    pytester.makepyfile("""
        import os, subprocess, time, pytest, redis

        alive = os.open("alive", os.O_WRONLY)

        @pytest.fixture(scope="module")
        def service():
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
                yield process
                print("service:", process.poll())
                process.kill()

        def test_it(redis_server, service):
            try:
                redis_server.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)).incr("n")
            except redis.ConnectionError:
                subprocess.Popen(["sleep", "60"], pass_fds=[alive])
                if os.fork():
                    os.wait()
                elif not os.fork():
                    os.setsid()
                    time.sleep(60)
                    os._exit(0)
                raise  # also in the child
    """)
    os.mkfifo("alive")
    with open(os.open("alive", os.O_RDONLY | os.O_NONBLOCK), "rb") as alive:
        options = ("-s", "--redis-find-bugs", "--redis-fault-kinds=lost_request")
        output = pytester.runpytest_subprocess(*options, timeout=50).stdout.str()
        assert select.select([alive], [], [], 5)[0], "a process still has the pipe"
    assert output.count("service:") == output.count("service: None") == 2
    assert output.count("= Redis bugs =") == 1


def test_a_cluster_node_can_restart_because_a_forked_child_does_not_keep_nodes_conf_locked(tmp_path):
    with Server(config={"dir": str(tmp_path), "cluster-enabled": True}) as server, child():
        server.restart()
        assert server.client().ping()


@pytest.mark.level(3)
def test_forked_tests_and_process_pool_workers_reach_an_empty_server_in_each_test(pytester):
    pytester.makeconftest("""
    import os
    from _pytest.runner import runtestprotocol

    def pytest_runtest_protocol(item):
        if "forked" in item.name:
            if not (process_id := os.fork()):
                os._exit(not all(each.passed for each in runtestprotocol(item, False, item.parent)))
            assert os.waitpid(process_id, 0)[1] == 0
            return True
    """)
    pytester.makepyfile("""
    import multiprocessing, os, pytest, redis

    def count():
        return redis.from_url(os.environ["URL"]).incr("n")

    @pytest.fixture(scope="session")
    def pool():
        with multiprocessing.get_context("fork").Pool(1) as pool:
            yield pool

    @pytest.mark.parametrize("turn", range(2))
    def test_forked(turn):
        assert count() == 1

    @pytest.mark.parametrize("turn", range(2))
    def test_pool(pool, redis_server, turn):
        redis_server.clock.advance(5)
        assert pool.apply(count) == 1
    """)
    result = pytester.runpytest_subprocess("-p", "no:asyncio", "-o", "redis_server_env=URL")
    assert (result.ret, result.parseoutcomes()["passed"]) == (0, 2)
