"""Direct connections run requests in the client's thread, and otherwise behave as TCP connections do."""

from __future__ import annotations

import asyncio
import gc
import os
import select
import socket
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import redis
import redis.asyncio.retry
from redis.backoff import NoBackoff
from redis.retry import Retry

from pyredis_cluster import Server
from pyredis_cluster.testing.loop_thread import LoopThread
from tests.support.program import wait_until
from tests.support.wire import ConnectionClosedError, RawClient, direct_client

pytestmark = [
    pytest.mark.usefixtures("_long_wait_for_loop"),
    pytest.mark.skipif(sys.platform == "win32", reason="Windows has no direct connections"),
]

ONCE = {"retry": Retry(NoBackoff(), 0)}


@pytest.fixture(params=["direct", "tcp"])
def connect(request, redis_server):
    """Makes clients of either kind, and closes them after the test."""
    made = []

    def make(**options):
        is_direct = request.param == "direct"
        made.append(
            redis_server.client(**options) if is_direct else redis.Redis(port=redis_server.port, **options)
        )
        return made[-1]

    yield make
    for client in made:
        client.close()


def raw(server):
    return direct_client(server.host, server.port)


def answers_in_time(client):
    """On a busy machine, a client with a short timeout may need several attempts to connect."""
    try:
        return client.ping()
    except redis.TimeoutError:
        return False


def test_most_requests_of_a_fixture_client_run_in_the_clients_own_thread(redis_server, threads):
    with redis_server.client() as client:
        assert [client.incr("n") for _ in range(100)] == list(range(1, 101))
    assert threads.count(threading.get_ident()) > 50


def test_pyredis_cluster_direct_set_to_no_turns_direct_connections_off_and_a_bad_value_raises(monkeypatch):
    monkeypatch.setenv("PYREDIS_CLUSTER_DIRECT", "no")
    thread = LoopThread()
    thread.hold()
    assert thread.open_loop is None
    thread.release()
    monkeypatch.setenv("PYREDIS_CLUSTER_DIRECT", "never")
    with pytest.raises(ValueError, match="PYREDIS_CLUSTER_DIRECT must be yes or no, not 'never'"):
        thread.hold()


def test_requests_of_a_plain_client_created_from_a_url_do_not_run_in_the_clients_thread(
    redis_server, threads
):
    with redis.Redis.from_url(redis_server.url) as client:
        assert client.ping()
    assert threads
    assert threading.get_ident() not in threads


async def test_in_process_async_clients_still_yield_to_other_tasks(async_redis_server, threads):
    async def add_one(client):
        await client.set("n", int(await client.get("n")) + 1)

    async with async_redis_server.client() as client:
        await client.set("n", 0)
        await asyncio.gather(*(add_one(client) for _ in range(20)))
        assert int(await client.get("n")) < 20  # The race is as visible as on a real server.
    assert threading.get_ident() in threads


def test_client_list_shows_an_address_by_which_the_client_can_be_killed(connect, redis_server):
    victim, other = connect(**ONCE), connect()
    info = victim.client_info()
    assert info["laddr"] == redis_server.address
    assert info["addr"] != other.client_info()["addr"]
    assert int(info["fd"]) > 2
    assert other.client_kill(info["addr"])
    assert victim.client_id() != info["id"]


def test_a_client_blocked_in_blpop_gets_a_pushed_element_or_times_out(connect):
    client = connect()
    with ThreadPoolExecutor() as pool:
        popped = pool.submit(client.blpop, "jobs", 10)
        wait_until(lambda: client.info("clients")["blocked_clients"])
        client.rpush("jobs", "one")
        assert tuple(popped.result()) == (b"jobs", b"one")
    assert client.blpop("jobs", 0.01) is None
    with pytest.raises(redis.TimeoutError):
        connect(socket_timeout=0.05, **ONCE).blpop("jobs", 0)


def test_a_thread_can_subscribe_while_another_thread_waits_for_messages(connect):
    client = connect()
    with client.pubsub() as pubsub, ThreadPoolExecutor() as pool:
        pubsub.subscribe("first")
        assert pubsub.get_message(timeout=10)["type"] == "subscribe"
        for number in range(50):
            heard = pool.submit(pubsub.get_message, timeout=10)
            pubsub.subscribe(f"channel {number}")
            assert heard.result()["channel"] == b"channel %d" % number
        assert client.publish("first", "news") == 1
        assert pubsub.get_message(timeout=10)["data"] == b"news"


def test_threads_that_share_a_client_each_get_their_own_replies(connect):
    client = connect()
    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(lambda _: client.incr("n"), range(400))) == list(range(1, 401))


def test_select_reports_the_socket_of_an_in_process_connection_as_readable_after_a_request(redis_server):
    with raw(redis_server) as client:
        for _ in range(3):
            client.send("PING")
            assert select.select([client._socket], [], [], 10)[0]
            assert client.read() == b"+PONG\r\n"


def test_replies_keep_their_order_whatever_their_size(redis_server):
    values = [bytes([65 + at]) * size for at, size in enumerate((1, 5000, 2, 1_000_000, 3, 4, 300_000, 5))]
    with raw(redis_server) as client:
        for value in values:
            client.send("ECHO", value)
        assert [client.read().split()[1] for _ in values] == values


def test_an_in_process_request_does_not_overtake_an_earlier_tcp_request(redis_server, threads):
    """Two requests that both wait in sockets may run in any order, as in Redis."""
    with raw(redis_server) as direct, RawClient(redis_server.port) as plain:
        plain.call("PING")
        for number in range(1, 200):
            plain.send("INCR", "n")
            if sys.platform != "linux":  # where data is on its way for a moment after it was sent
                assert select.select([plain._socket], [], [], 10)[0]
            threads.clear()
            seen = direct.ask("GET", "n").value
            assert seen == b"%d" % number or threading.get_ident() not in threads
            plain.read()


@pytest.mark.level(2)
def test_the_server_drops_a_closed_or_garbage_collected_client(redis_server):
    with redis_server.client() as watcher:
        raw(redis_server).close()
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            assert raw(redis_server).call("PING") == b"+PONG\r\n"
            gc.collect()
        wait_until(lambda: len(watcher.client_list()) == 1)


def test_script_kill_stops_an_endless_script_of_an_in_process_or_tcp_client(connect):
    client = connect()
    client.config_set("busy-reply-threshold", 1)
    assert client.eval("local n = 0 for i = 1, 10 do n = n + i end return n", 0) == 55
    assert client.pipeline().eval("for i = 1, 2 do end return 7", 0).incr("n").execute() == [7, 1]
    with RawClient(client.connection_pool.connection_kwargs["port"]) as killer, ThreadPoolExecutor() as pool:
        endless = pool.submit(client.eval, "while true do end", 0)
        wait_until(lambda: killer.call("SCRIPT", "KILL") == b"+OK\r\n")
        with pytest.raises(redis.ResponseError, match="killed"):
            endless.result()


def test_an_injected_error_reaches_the_client_and_a_blocked_link_or_a_pause_causes_a_timeout(
    connect, redis_server
):
    client = connect(**ONCE)
    impatient = connect(socket_timeout=0.05, **ONCE)
    redis_server.faults.error("BUSY later", commands="get", times=1)
    with pytest.raises(redis.ResponseError, match="later"):
        client.get("key")
    for disturb in (lambda: redis_server.faults.wire(blocks_in=True), redis_server.pause):
        disturb()
        with pytest.raises(redis.TimeoutError):
            impatient.ping()
        redis_server.heal()
        assert client.ping()


def test_a_large_write_whose_reply_timed_out_is_applied_when_the_paused_server_resumes(connect, redis_server):
    client = connect(socket_timeout=0.5, **ONCE)
    wait_until(lambda: answers_in_time(client))
    redis_server.pause()
    with pytest.raises(redis.TimeoutError, match="reading"):
        client.set("key", "x" * 300_000)
    redis_server.resume()
    wait_until(lambda: redis_server.run("STRLEN", "key") == 300_000)


def test_a_client_gets_connection_error_from_a_killed_server_and_reconnects_after_its_start(
    connect, redis_server
):
    client = connect(**ONCE)
    client.set("key", "value")
    redis_server.kill()
    with pytest.raises(redis.ConnectionError):
        client.get("key")
    redis_server.start()
    assert client.get("key") is None


def test_only_the_first_send_on_a_connection_closed_by_the_server_succeeds_as_over_tcp(redis_server):
    with closing(raw(redis_server)._socket) as sock:
        redis_server.kill()
        assert sock.recv(10) == b""
        sock.sendall(b"PING\r\n")
        with pytest.raises(BrokenPipeError):
            sock.sendall(b"PING\r\n")


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_writes_to_the_parents_server_and_not_to_its_own_copy(redis_server):
    with redis_server.client() as client, raw(redis_server) as inherited:
        client.ping()
        if (child := os.fork()) == 0:
            try:
                client.incr("n")
                inherited.call("INCR", "n")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        assert client.get("n") == b"2"


def test_tls_clients_use_tcp():
    with Server(tls=True) as server, server.client(single_connection_client=True) as client:
        assert client.ping()
        assert client.connection._sock.family == socket.AF_INET


def test_the_cut_fault_also_breaks_the_reply_of_a_script_with_a_loop(redis_server):
    client = redis_server.client(**ONCE)
    client.ping()
    redis_server.faults.cut(commands=["eval"])
    with pytest.raises(redis.ConnectionError):
        client.eval("for i = 1, 3 do end return 'a reply'", 0)


def test_a_large_write_to_a_paused_server_times_out_once_the_send_buffer_is_full(connect, redis_server):
    client = connect(socket_timeout=0.1, **ONCE)
    wait_until(lambda: answers_in_time(client))
    redis_server.pause()
    with pytest.raises(redis.TimeoutError, match="writing"):
        client.set("key", bytes(30_000_000))


async def test_a_large_async_write_to_a_paused_server_times_out_while_sending(async_redis_server):
    retry = redis.asyncio.retry.Retry(NoBackoff(), 0)
    async with async_redis_server.client(retry=retry, single_connection_client=True) as client:
        client.connection.socket_timeout = 0.2  # Only now, because connecting may take longer.
        transport = client.connection._writer.transport
        async_redis_server.pause()
        with pytest.raises(redis.TimeoutError, match="writing"):
            await client.set("key", bytes(10_000_000))
    transport.abort()  # It would otherwise stay open until its data is sent.


async def test_cancelling_a_task_while_it_sends_a_request_has_the_same_effect_as_over_tcp(async_redis_server):
    """Before Python 3.12, redis-py can lose such a cancellation. A user's test must show that."""

    async def is_cancelled(client):
        async with client:
            await client.ping()
            task = asyncio.create_task(client.ping())
            await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])
            return task.cancelled()

    direct = async_redis_server.client(socket_timeout=5)
    tcp = redis.asyncio.Redis(port=async_redis_server.port, socket_timeout=5)
    assert await is_cancelled(direct) == await is_cancelled(tcp)


async def test_an_async_client_can_send_and_receive_large_values(async_redis_server):
    value = os.urandom(5_000_000)
    async with async_redis_server.client() as client:
        assert await client.pipeline().set("key", value).get("key").execute() == [True, value]


def test_a_client_over_its_output_limit_gets_the_data_already_sent_and_is_disconnected(redis_server):
    redis_server.run("CONFIG", "SET", "client-output-buffer-limit", "pubsub 3mb 0 0")
    with raw(redis_server) as subscriber, redis_server.client() as client:
        subscriber.call("SUBSCRIBE", "news")
        receivers = [client.publish("news", bytes(100_000)) for _ in range(100)]
        assert receivers[:25] + receivers[-1:] == [1] * 25 + [0]
        assert all(len(subscriber.read()) > 100_000 for _ in range(2))
        with pytest.raises(ConnectionClosedError):
            [subscriber.read() for _ in receivers]


def test_closing_a_client_wakes_a_thread_that_is_blocked_in_blpop(connect, redis_server):
    client = connect(**ONCE)
    with ThreadPoolExecutor() as pool:
        popped = pool.submit(client.blpop, "jobs", 0)
        wait_until(lambda: b"blocked_clients:1" in redis_server.run("INFO", "clients"))
        client.connection_pool.disconnect()
        assert isinstance(popped.exception(10), redis.ConnectionError | ValueError | AttributeError)
