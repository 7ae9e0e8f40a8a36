"""FAULT REPLY DELAY: a command runs at once, and its reply comes late."""

from __future__ import annotations

import asyncio
import time

import pytest

from pyredis_cluster import Server, virtual_time
from tests.support.inloop import peer, until

OK, PONG = b"+OK\r\n", b"+PONG\r\n"
LONG_S = 600


@pytest.fixture
async def server():
    async with Server(config={"enable-fault-command": "yes"}) as node:
        node.clock.freeze()
        yield node


@pytest.fixture
async def client(server):
    async with peer(server.port) as client:
        yield client


@pytest.fixture
async def other(server):
    async with peer(server.port) as other:
        yield other


async def expect_after(server, client, seconds, *replies):
    """Check that the replies come when the frozen clock has moved by `seconds`, and not earlier."""
    await server.clock.advance(seconds - 0.01)
    assert await client.is_silent(0.01)
    await server.clock.advance(0.02)
    assert [await client.read() for _ in replies] == list(replies)


async def test_command_runs_at_once_and_other_connections_do_not_wait(server, client, other):
    assert await other.call("FAULT", "REPLY", "DELAY", "500", "COMMAND", "incr") == b":1\r\n"
    assert server.faults.active[1][b"delay-ms"] == 500
    client.send(b"INCR n\r\n")
    await until(lambda: server.run("EXISTS", "n"))
    assert await other.call("GET", "n") == b"$1\r\n1\r\n"
    await expect_after(server, client, 0.5, b":1\r\n")
    assert await client.call("PING") == PONG


async def test_pipeline_runs_at_once_and_only_the_replies_from_the_late_one_on_wait(server, client):
    server.faults.delay(1, key="slow")
    server.faults.delay(1.5, key="slower")
    client.send(b"ECHO a\r\nINCR slow\r\nINCR n\r\nINCR slow\r\nINCRBY slower 7\r\nPING\r\n")
    assert await client.read() == b"$1\r\na\r\n"
    assert server.run("GET", "slower") == b"7"
    await expect_after(server, client, 1, b":1\r\n", b":1\r\n", b":2\r\n")
    await expect_after(server, client, 0.49, b":7\r\n", PONG)


async def test_later_request_is_answered_behind_the_late_reply(server, client):
    server.faults.delay(1, commands="incr", times=1)
    client.send(b"INCR n\r\n")
    await until(lambda: not server.faults.active)
    client.send(b"INCR n\r\n")
    await until(lambda: server.run("GET", "n") == b"2")
    await expect_after(server, client, 1, b":1\r\n", b":2\r\n")


async def test_transaction_is_queued_at_once_and_exec_is_late(server, client):
    server.faults.delay(1, commands="exec")
    client.send(b"MULTI\r\nINCR n\r\nEXEC\r\n")
    assert [await client.read(), await client.read()] == [OK, b"+QUEUED\r\n"]
    await expect_after(server, client, 1, b"*1\r\n:1\r\n")


async def test_delay_of_a_blocked_command_starts_with_its_reply_and_not_with_a_push(server, client):
    await client.call("HELLO", "3")
    await client.call("SUBSCRIBE", "news")
    server.faults.delay(1, commands="blpop")
    client.send(b"PING\r\nBLPOP jobs 0\r\nPING\r\n")
    assert await client.read() == PONG
    server.run("PUBLISH", "news", "hi")
    assert (await client.read()).endswith(b"hi\r\n")
    await server.clock.advance(1.5)
    server.run("RPUSH", "jobs", "a")
    await expect_after(server, client, 1, b"*2\r\n$4\r\njobs\r\n$1\r\na\r\n", PONG)


async def test_command_that_waits_for_a_pause_is_late_too(server, client):
    server.run("CLIENT", "PAUSE", 60_000, "WRITE")
    server.faults.delay(1, commands="incr", times=1)
    client.send(b"INCR n\r\n")
    await until(lambda: not server.faults.active)
    server.run("CLIENT", "UNPAUSE")
    await expect_after(server, client, 1, b":1\r\n")


async def test_message_does_not_overtake_the_late_reply(server, client):
    server.faults.delay(1, commands="subscribe")
    client.send(b"SUBSCRIBE c\r\n")
    await until(lambda: server.run("PUBLISH", "c", "m") == 1)
    subscribed = b"*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"
    await expect_after(server, client, 1, subscribed, b"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n")


async def test_skipped_reply_delays_nothing(server, client):
    server.faults.delay(1, commands="incr")
    client.send(b"CLIENT REPLY SKIP\r\nINCR n\r\nPING\r\n")
    assert await client.read() == PONG


async def test_quit_closes_after_the_late_reply(server, client):
    server.faults.delay(1, commands="incr")
    client.send(b"PING\r\nINCR n\r\nQUIT\r\n")
    assert await client.read() == PONG
    await expect_after(server, client, 1, b":1\r\n", OK)
    assert await client.read_to_end() == b""


async def test_client_may_leave_before_its_reply(server, other):
    server.faults.delay(1, commands="incr")
    async with peer(server.port) as client:
        await client.call("CLIENT", "SETNAME", "leaving")
        client.send(b"INCR n\r\n")
        await until(lambda: server.run("EXISTS", "n"))
    await until(lambda: b"leaving" not in server.run("CLIENT", "LIST"))
    await server.clock.advance(1.5)
    assert await other.call("PING") == PONG


async def test_killed_server_never_sends_the_late_reply(server, client):
    server.faults.delay(1, commands="incr")
    client.send(b"INCR n\r\n")
    await until(lambda: server.run("EXISTS", "n"))
    server.kill()
    assert await client.read_to_end() == b""


@pytest.mark.parametrize("times", [None, 1])
@pytest.mark.parametrize("command", ["HEAL", "HEAL 1", "HEAL ALL", "RESET"])
async def test_healing_sends_the_late_reply(server, client, other, command, times):
    server.faults.delay(LONG_S, commands="incr", times=times)
    client.send(b"INCR n\r\n")
    await until(lambda: server.run("EXISTS", "n"))
    assert not (await other.call("FAULT", *command.split())).startswith(b"-")
    assert await client.read() == b":1\r\n"


async def test_caller_of_a_reset_gets_its_late_reply_first(server, client):
    server.faults.delay(LONG_S, commands="incr")
    client.send(b"INCR n\r\nFAULT RESET\r\n")
    assert [await client.read(), await client.read()] == [b":1\r\n", OK]


async def test_healing_another_fault_does_not_send_the_late_reply(server, client):
    server.faults.delay(1, commands="incr")
    client.send(b"INCR n\r\n")
    await until(lambda: server.run("EXISTS", "n"))
    server.faults.heal(server.faults.wire(latency_ms=1))
    server.faults.heal(server.faults.delay(1))
    await expect_after(server, client, 1, b":1\r\n")


async def test_healing_before_a_blocked_command_is_served_cancels_its_delay(server, client):
    server.faults.delay(LONG_S, commands="blpop")
    client.send(b"PING\r\nBLPOP jobs 0\r\n")
    assert await client.read() == PONG
    server.faults.heal()
    server.run("RPUSH", "jobs", "a")
    assert (await client.read()).endswith(b"a\r\n")


async def test_replies_that_wait_for_an_fsync_are_split_at_the_late_one():
    config = {"appendonly": "yes", "appendfsync": "always"}
    async with Server(config=config) as server, peer(server.port) as client:
        server.faults.delay(LONG_S, commands="incr")
        client.send(b"SET a 1\r\nGET a\r\nINCR a\r\n")
        assert [await client.read(), await client.read()] == [OK, b"$1\r\n1\r\n"]
        assert await client.is_silent(0.01)
        server.faults.heal()
        assert await client.read() == b":2\r\n"


@pytest.mark.level(2)
@pytest.mark.parametrize("tls", [False, True])
def test_clients_of_a_blocking_server_wait_in_real_time(tls):
    with Server(tls=tls) as server:
        client = server.client()
        client.ping()
        server.faults.delay(0.05, commands="get", times=1)
        began_s = time.monotonic()
        assert client.pipeline(transaction=False).set("a", 1).get("a").incr("a").execute() == [True, b"1", 2]
        assert time.monotonic() - began_s >= 0.045


@virtual_time
async def test_delay_passes_in_virtual_time():
    async with Server() as server, server.client(socket_timeout=None) as client:
        await client.ping()
        server.faults.delay(20, commands="incrby")
        began_s = asyncio.get_running_loop().time()
        assert await client.incr("n") == 1
        assert asyncio.get_running_loop().time() - began_s == pytest.approx(20, abs=0.1)


@pytest.mark.parametrize("seconds", [0, -1, float("inf"), float("nan")])
async def test_impossible_delay_is_refused(server, seconds):
    with pytest.raises(ValueError, match="`seconds` must be a finite number above 0"):
        server.faults.delay(seconds)
