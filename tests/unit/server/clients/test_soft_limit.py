"""A client above its soft limit is closed on time, even if it gets no more output."""

import asyncio

import pytest

from pyredis_cluster import Server, virtual_time
from tests.support.inloop import peer


@pytest.mark.parametrize("start_s", [0, 0.3, 0.6])
@virtual_time
async def test_it_is_closed_in_the_first_second_past_the_limit(start_s, monkeypatch):
    await asyncio.sleep(start_s)
    async with (
        Server(config={"client-output-buffer-limit": "pubsub 0 1000 4"}) as node,
        peer(node.port) as client,
    ):
        await client.call("SUBSCRIBE", "channel")
        (connection,) = node.server.clients.connections
        session = connection.session
        monkeypatch.setattr(type(connection), "output_bytes", lambda self: 2000)
        node.server.clients.output_limits.check(connection, session, 2000)
        due_s = int(node.clock.time()) + 5
        await asyncio.sleep(due_s - node.clock.time() - 0.1)
        assert not session.is_closing
        await asyncio.sleep(0.3)
        assert session.is_closing
