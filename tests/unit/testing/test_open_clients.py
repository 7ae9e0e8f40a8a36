"""Clients that a test does not close leave no sockets for the garbage collector to warn about."""

from __future__ import annotations

import gc
import queue
import threading
import weakref
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from unittest import mock

import pytest
import redis

from pyredis_cluster import Cluster, ClusterCheck, SentinelGroup, Server
from pyredis_cluster.testing.clients.open_clients import OpenClients

pytest_plugins = "pytester"
pytestmark = pytest.mark.level(2)


def sockets(*clients) -> list[object]:
    idle = [each for client in clients for each in client.connection_pool._available_connections]
    return [each._sock for each in idle if each._sock is not None]


def test_open_clients_are_disconnected_at_the_end_of_a_with_block() -> None:
    with Server() as server, Cluster() as cluster, SentinelGroup(sentinels=1, quorum=1) as group:
        single, whole, primary = server.client(), cluster.client(), group.client()
        assert all(client.set("key", "value") for client in (single, whole, primary))
        node = whole.get_node_from_key("key").redis_connection
        clients = (single, node, primary, *primary.connection_pool.sentinel_manager.sentinels)
        assert all(map(sockets, clients))
    assert not sockets(*clients)


def test_open_clients_are_disconnected_at_the_end_of_a_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        kept = []

        def test_first(redis_server):
            kept.append(redis_server.client())
            kept.append(kept[0].client_id())

        def test_second(redis_server):
            assert kept[0].client_id() != kept[1]
    """)
    pytester.runpytest_inprocess("-p", "no:asyncio", "-p", "no:django").assert_outcomes(passed=2)


def test_the_cluster_check_keeps_no_reference_to_a_client_after_looking_up_its_call_site() -> None:
    def rename(client):
        client.mset({"a": 1})
        client.rename("a", "b")
        return weakref.ref(client)

    with Server() as server, ClusterCheck() as check:
        gc.disable()
        try:
            reference = rename(server.client())
            assert reference() is None
        finally:
            gc.enable()
    assert check.report().errors[0].lines


WORKERS = """
import asyncio, queue, threading
import pytest

outcomes = queue.SimpleQueue()
go_on = threading.Event()

def start(work):
    def run():
        try:
            outcomes.put(work())
        except Exception as error:
            outcomes.put(str(error).rpartition("::")[2])

    threading.Thread(target=run, daemon=True).start()

def holder(servers):
    return servers.node_for("jobs") if hasattr(servers, "node_for") else getattr(servers, "primary", servers)

def wait_for(servers, text):
    assert any(text in holder(servers).run("INFO", "clients") for _ in range(100_000))
"""
LOCKED_OUT = (
    "test_first has ended without stopping this worker: stop threads and tasks before their test ends"
)


@pytest.mark.parametrize("fixture", ["redis_server", "redis_cluster", "redis_sentinel"])
def test_leftover_threads_cannot_consume_the_next_tests_data(pytester: pytest.Pytester, fixture: str) -> None:
    tests = f"""
subscribers = []

def test_first({fixture}):
    client, idle = {fixture}.client(socket_timeout=None), {fixture}.client()
    subscribers.append(holder({fixture}).client().pubsub())
    subscribers[0].subscribe("news")
    assert subscribers[0].get_message(timeout=30)
    start(lambda: client.blpop("jobs", 0))
    start(lambda: client.blpop("jobs", 600))
    start(lambda: go_on.wait() and idle.lpop("jobs"))
    wait_for({fixture}, b"blocked_clients:2")

def test_second({fixture}):
    assert outcomes.get(timeout=30) is None
    client = {fixture}.client()
    client.rpush("jobs", "mine")
    go_on.set()
    assert outcomes.get(timeout=30) == {LOCKED_OUT!r}
    assert holder({fixture}).run("PUBLISH", "news", "x") == 0
    assert client.llen("jobs") == 1
    subscribers[0].close()
"""
    pytester.makepyfile(WORKERS + tests)
    pytester.runpytest_subprocess("-p", "no:asyncio", "-p", "no:django").assert_outcomes(passed=2)


@pytest.mark.parametrize("fixture", ["async_redis_server", "async_redis_cluster"])
def test_a_leftover_task_cannot_consume_the_next_tests_data(pytester: pytest.Pytester, fixture: str) -> None:
    tests = f"""
loop = asyncio.new_event_loop()
tasks = []

async def work(client, request):
    while not await client.execute_command(*request.split()):
        await asyncio.to_thread(go_on.wait)

def test_first({fixture}):
    tasks.extend(loop.create_task(work({fixture}.client(), each)) for each in ("LPOP jobs", "BLPOP jobs 600"))
    for _ in range(3000):
        loop.run_until_complete(asyncio.wait(tasks, timeout=0.01))
        clients = holder({fixture}).run("CLIENT", "LIST")
        if b"cmd=lpop" in clients and b"flags=b" in clients:
            break

def test_second({fixture}):
    holder({fixture}).run("RPUSH", "jobs", "mine")
    go_on.set()
    loop.run_until_complete(asyncio.wait(tasks, timeout=30))
    assert all(str(task.exception()).endswith({LOCKED_OUT!r}) for task in tasks)
"""
    pytester.makepyfile(WORKERS + tests)
    pytester.runpytest_subprocess("-p", "no:asyncio", "-p", "no:django").assert_outcomes(passed=2)


class Suite:
    """Tests that share a client, as an application keeps it."""

    def __init__(self, port: int) -> None:
        self._clients = OpenClients()
        self._threads = threading.enumerate()
        self.client = self._clients.add(redis.Redis("127.0.0.1", port))
        self.go_on = threading.Event()
        self.is_waiting = threading.Event()

    def end_test(self, name: str = "test_first") -> None:
        self._clients.end_test(name, self._threads)
        self._threads = threading.enumerate()

    def ping_later(self) -> None:
        self.is_waiting.set()
        self.go_on.wait(30)
        self.client.ping()


@pytest.fixture
def suite(redis_server) -> Iterator[Suite]:
    made = Suite(redis_server.port)
    yield made
    made.client.close()


def test_the_teardown_disconnects_a_shared_client_only_after_tests_that_used_it(suite: Suite) -> None:
    suite.end_test()
    with mock.patch.object(suite.client.connection_pool, "disconnect") as disconnect:
        suite.end_test()
    disconnect.assert_not_called()
    suite.client.ping()
    suite.end_test()
    assert not sockets(suite.client)


def test_patching_connection_pool_affects_a_client_created_in_an_earlier_test(suite: Suite) -> None:
    suite.end_test()
    with mock.patch("redis.ConnectionPool.get_connection", side_effect=KeyError), pytest.raises(KeyError):
        suite.client.ping()


def test_idle_thread_pools_can_use_their_client_in_later_tests(suite: Suite) -> None:
    with ThreadPoolExecutor(1) as executor, ThreadPool(1) as pool:
        for _ in range(3):
            assert executor.submit(suite.client.ping).result()
            assert pool.apply(suite.client.ping)
            suite.end_test()


@pytest.mark.parametrize(("timeout", "is_refused"), [(None, False), (30, True)])
def test_a_leftover_thread_waiting_on_a_queue_may_use_its_client_only_if_it_has_no_timeout(
    suite: Suite, timeout: int | None, is_refused: bool
) -> None:
    class Jobs(queue.Queue):
        def _qsize(self) -> int:
            suite.is_waiting.set()
            return super()._qsize()

    jobs = Jobs()
    with ThreadPoolExecutor(1) as executor:
        worker = executor.submit(lambda: jobs.get(timeout=timeout)())
        suite.is_waiting.wait(30)
        suite.end_test()
        jobs.put(suite.client.ping)
    assert isinstance(worker.exception(), RuntimeError) == is_refused


def test_a_job_still_running_after_its_test_cannot_use_the_client_but_later_jobs_can(suite: Suite) -> None:
    suite.end_test("test_that_created_the_client")
    with ThreadPoolExecutor(1) as executor:
        running = executor.submit(suite.ping_later)
        suite.is_waiting.wait(30)
        suite.end_test()
        suite.go_on.set()
        assert str(running.exception()) == LOCKED_OUT
        assert executor.submit(suite.client.ping).result()


def test_a_job_still_queued_when_its_test_ends_cannot_use_the_client(suite: Suite) -> None:
    with ThreadPoolExecutor(1) as executor:
        executor.submit(suite.ping_later)
        queued = executor.submit(suite.client.ping)
        suite.end_test()
        suite.go_on.set()
    assert str(queued.exception()) == LOCKED_OUT
