"""What a replica in a cluster replies to clients that have sent READONLY."""

from __future__ import annotations

import pytest

from pyredis_cluster import virtual_time
from tests.unit.server.cluster.test_blocked_clients import outcome, sending, two_shards

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("version", "error"),
    [("valkey-9.0", "-READONLY"), ("valkey-9.1", "-ERR Attempted to access a non local")],
)
@virtual_time
async def test_a_script_that_writes(version: str, error: str) -> None:
    async with two_shards(version) as (cluster, _, _):
        client = await sending(cluster.replicas_for("a")[0], "READONLY", "EVAL redis.call('INCR','a') 1 a")
        assert (await outcome(client)).startswith(error)
