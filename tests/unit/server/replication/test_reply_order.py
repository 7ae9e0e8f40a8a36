"""Replicas are sent a write before its client gets the reply, in one piece for all clients of a turn."""

import asyncio
import contextlib
import socket

import pytest

from pyredis_cluster import SentinelGroup
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.server.replication.replica_output import ReplicaOutput
from pyredis_cluster.server.replication.stream import ReplicationStream
from tests.support.inloop import peer
from tests.support.wire import encode

LONG_SCRIPT = "for i = 1, 3e6 do end return redis.call('SET', 'key', 'value')"


@pytest.fixture
async def primary():
    async with SentinelGroup(replicas=1, sentinels=0) as group:
        yield group.primary


@pytest.fixture
def writes(primary, monkeypatch):
    """The primary's writes of changes to its replica, and those of OK to a client, in their order."""
    seen = []
    send, connection_made = ReplicaOutput.send, ClientConnection.connection_made

    def note_stream(output, data):
        if b"SET" in bytes(data):
            seen.append("stream")
        send(output, data)

    def watch_replies(connection, transport):
        write = transport.write

        def note_reply(data):
            if b"+OK" in data:
                seen.append("reply")
            write(data)

        transport.write = note_reply
        connection_made(connection, transport)

    monkeypatch.setattr(ReplicaOutput, "send", note_stream)
    monkeypatch.setattr(ClientConnection, "connection_made", watch_replies)
    return seen


@pytest.mark.parametrize(
    "words", [("SET", "key", "value"), ("EVAL", LONG_SCRIPT, "0")], ids=["SET", "long script"]
)
async def test_the_stream_comes_before_the_reply(primary, writes, words):
    async with peer(primary.port) as client:
        assert await client.call(*words) == b"+OK\r\n"
    assert writes == ["stream", "reply"]


async def test_the_replies_of_the_only_writer_follow_the_stream_without_a_wait(primary, writes, monkeypatch):
    reply_afterwards = ReplicationStream.reply_afterwards

    def note_wait(stream, send_replies):
        writes.append("wait")
        reply_afterwards(stream, send_replies)

    async with peer(primary.port) as client:
        await client.call("SET", "key", "first")
        monkeypatch.setattr(ReplicationStream, "reply_afterwards", note_wait)
        for value in ("second", "third"):
            assert await client.call("SET", "key", value) == b"+OK\r\n"
    assert writes == ["stream", "reply"] * 3


async def test_the_stream_comes_first_after_a_pause(primary, writes):
    async with peer(primary.port) as client:
        primary.run("CLIENT", "PAUSE", 60_000, "WRITE")
        reply = asyncio.ensure_future(client.call("SET", "key", "value"))
        await until(lambda: b"blocked_clients:1" in primary.run("INFO", "clients"), 10, "the write waits")
        primary.run("CLIENT", "UNPAUSE")
        assert await reply == b"+OK\r\n"
    assert writes == ["stream", "reply"]


@pytest.mark.parametrize(
    ("waiting", "waking"),
    [
        (("BLPOP", "queue", "0"), ("RPUSH", "queue", "+OK")),
        (("SUBSCRIBE", "news"), ("PUBLISH", "news", "+OK")),
    ],
    ids=["blocked client", "subscriber"],
)
@pytest.mark.parametrize("earlier_writes", [0, 1], ids=["first write", "only writer"])
async def test_the_stream_comes_before_the_output_for_another_client(
    primary, writes, waiting, waking, earlier_writes
):
    reader, listener = await asyncio.open_connection(primary.host, primary.port)
    listener.write(encode(["PING"]) + encode(waiting))
    await reader.readuntil(b"+PONG")
    replies, writer = await asyncio.open_connection(primary.host, primary.port)
    for _ in range(earlier_writes):
        writer.write(encode(["SET", "key", "earlier"]))
        await replies.readline()
    writes.clear()
    writer.write(encode(["SET", "key", "value"]) + encode(waking))
    await reader.readuntil(b"+OK")
    assert writes == ["stream", "reply", "reply"]
    listener.close()
    writer.close()


async def test_the_clients_of_one_turn_share_one_write_to_the_replica(primary, writes):
    async with contextlib.AsyncExitStack() as stack:
        clients = [await stack.enter_async_context(peer(primary.port)) for _ in range(5)]
        for client in clients:
            await client.call("PING")
        await asyncio.gather(*[client.call("SET", "key", "value") for client in clients])
    assert writes == ["stream"] + ["reply"] * 5


async def test_a_client_that_quits_after_a_write_gets_both_replies(primary):
    reader, writer = await asyncio.open_connection(primary.host, primary.port)
    writer.write(b"SET key value\r\nQUIT\r\n")
    assert await reader.read() == b"+OK\r\n+OK\r\n"
    writer.close()


@pytest.mark.parametrize("config", [{}, {"appendonly": "yes", "appendfsync": "always"}], ids=["", "fsync"])
def test_a_client_that_has_closed_its_side_after_a_write_gets_the_reply(config):
    with SentinelGroup(replicas=1, sentinels=0, config=config) as group:
        for count in range(1, 51):
            with socket.create_connection((group.primary.host, group.primary.port), timeout=10) as client:
                client.sendall(b"INCR count\r\n")
                client.shutdown(socket.SHUT_WR)
                assert client.makefile("rb").read() == b":%d\r\n" % count
