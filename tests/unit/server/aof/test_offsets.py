"""Redis 8 keeps the replication offset in the manifest, so a restarted node does not begin at 0."""

import asyncio

import pytest

from tests.support.virtual import run
from tests.support.virtual_primary import info


@pytest.mark.parametrize(
    ("version", "last_request", "offset"),
    [
        ("7.4", "PING", 0),
        ("8.0", "PING", 1 + 41),
        ("8.0", "SHUTDOWN", 2),
        ("8.0", "CONFIG SET appendonly no", 2),
    ],
)
def test_the_offset_after_a_restart(version, last_request, offset):
    async def scenario(world):
        client = await world.peer(await world.serve(redis_version=version, appendonly=True))
        for request in ("FLUSHALL", "BGREWRITEAOF", "FLUSHALL", last_request):
            client.send(*request.split())
            await asyncio.sleep(3)
        [host] = world.hosts
        host.lose_power()
        client = await world.peer(await host.start())
        assert (await info(client))["master_repl_offset"] == str(offset)
        assert b"endoffset" not in host.server.append_only.directory.manifest.encode()

    run(scenario)
