"""An internal error while replies are sent closes one client at most, and the server goes on answering."""

import asyncio

import pytest

from pyredis_cluster import SentinelGroup
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.server.replication.stream import ReplicationStream
from pyredis_cluster.server.server import Server
from tests.support.inloop import peer

OK = b"+OK\r\n"


@pytest.fixture
async def primary():
    async with SentinelGroup(replicas=1, sentinels=0) as group:
        yield group.primary


@pytest.fixture
def plant(monkeypatch):
    """`plant(cls, name)` makes the next call of that method raise. The test fails if there is none."""
    unraised = []

    def plant(cls, name):
        method = getattr(cls, name)
        unraised.append(name)

        def fail_once(*args):
            if unraised:
                raise RuntimeError(unraised.pop())
            return method(*args)

        monkeypatch.setattr(cls, name, fail_once)

    yield plant
    assert not unraised


async def replies_of(calls):
    async with asyncio.timeout(5):
        return await asyncio.gather(*calls, return_exceptions=True)


async def test_a_failure_with_the_changes_of_the_only_writer(primary, plant):
    async with peer(primary.port) as writer, peer(primary.port) as other:
        await writer.call("SET", "key", "first")
        plant(Server, "deliver_effects")
        await replies_of([writer.call("SET", "key", "second")])
        assert await replies_of([other.call("SET", "key", "third")]) == [OK]
        await until(
            lambda: primary.run("CLIENT", "LIST", "TYPE", "normal").count(b"cmd=set") == 1, 5, "one left"
        )


@pytest.mark.parametrize(
    ("cls", "name", "closed_count"),
    [(ReplicationStream, "keep_what_is_unsent", 0), (ClientConnection, "flush", 1)],
)
async def test_a_failure_drops_no_waiting_reply_of_another_client(primary, plant, cls, name, closed_count):
    async with peer(primary.port) as one, peer(primary.port) as two, peer(primary.port) as three:
        for client in (one, two, three):
            await client.call("PING")
        plant(cls, name)
        replies = await replies_of([client.call("SET", "key", "value") for client in (one, two, three)])
        assert replies.count(OK) == 3 - closed_count


async def test_a_failure_with_one_subscriber_drops_no_message_of_another(primary, plant):
    streams = [await asyncio.open_connection(primary.host, primary.port) for _ in range(3)]
    for reader, writer in streams:
        writer.write(b"SUBSCRIBE news\r\n")
        await reader.readuntil(b":1\r\n")
    plant(ClientConnection, "_takes_large_output")
    primary.run("PUBLISH", "news", "x" * 20_000 + "end")
    replies = await replies_of([reader.readuntil(b"end") for reader, _ in streams])
    assert sum(isinstance(reply, bytes) for reply in replies) == 2
    for _, writer in streams:
        writer.close()
