"""Acknowledged writes survive the end of their primary, as in a cluster of separate processes.

`PYREDIS_TEST_FAILOVERS=200` repeats the failover under load 200 times.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Callable

import pytest
import redis

from pyredis_cluster import Cluster
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.testing import BlockingCluster, ClusterNode

FAILOVERS = int(os.environ.get("PYREDIS_TEST_FAILOVERS", "10"))
WRITERS = 3
LIMIT_S = 30


@pytest.mark.parametrize(
    "end", [ClusterNode.kill, ClusterNode.pause, lambda node: node.server.crash("SIGSEGV", "")]
)
async def test_the_last_write_of_a_killed_paused_or_crashed_primary_reaches_its_replica(
    end: Callable[[ClusterNode], None],
) -> None:
    async with Cluster(primaries=1, replicas_per_primary=1) as cluster:
        primary, replica = cluster.nodes
        primary.run("SET", "key", "value")
        end(primary)
        database = replica.server.state.keyspace.databases[0]
        await until(lambda: b"key" in database.values, LIMIT_S, "the replica has the key")


def write_until(ended: threading.Event, cluster: BlockingCluster, key: str, counts: dict[str, int]) -> None:
    """Increment the key until its primary is gone or `ended` is set. `counts[key]` gets the last reply."""
    with cluster.node_for(key).client(retry=None) as client, contextlib.suppress(redis.ConnectionError):
        while not ended.is_set():
            counts[key] = client.incr(key)


@pytest.mark.level(3)
def test_failovers_under_load_lose_no_acknowledged_write() -> None:
    with Cluster(primaries=3, replicas_per_primary=1, node_timeout_ms=500) as cluster:
        for number in range(FAILOVERS):
            cluster.reset()
            counts: dict[str, int] = {}
            ended = threading.Event()
            keys = [f"{{key}}{writer}" for writer in range(WRITERS)]
            writers = [
                threading.Thread(target=write_until, args=(ended, cluster, key, counts)) for key in keys
            ]
            for writer in writers:
                writer.start()
            deadline = time.monotonic() + LIMIT_S
            while len(counts) < WRITERS or min(counts.values()) < 5 + number:
                assert time.monotonic() < deadline
                time.sleep(0.001)
            cluster.node_for("{key}").kill()
            ended.set()
            for writer in writers:
                writer.join()
            cluster.wait_ready()
            client = cluster.client()
            assert all(int(client.get(key)) >= counts[key] for key in keys), f"{number}: {counts}"
