"""Servers that wait in the pool run no timers, and wake as if they had never slept."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator

import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.testing.fixtures.pool import Pool
from tests.support.ports import free_port
from tests.support.program import wait_until
from tests.support.wire import RawClient

FAST_CRON = {"config": {"hz": 500}}


@pytest.fixture
def pool(monkeypatch: pytest.MonkeyPatch) -> Iterator[Pool]:
    monkeypatch.setattr("pyredis_cluster.testing.fixtures.standby._IDLE_S", 0.002)
    with contextlib.closing(Pool()) as pool:
        yield pool


def count_ticks(servers) -> int:
    return sum(node.server.cron.runs for node in servers.nodes)


def has_ticked_beside_a_lent_server(pool: Pool, servers, ticks: int = 10) -> bool:
    """Return whether `servers` run any cron tick while another server runs `ticks`, of 2 ms each."""
    with pool.lend(Server, {"seed": 99, **FAST_CRON}) as reference:
        before, end = count_ticks(servers), count_ticks(reference) + ticks
        wait_until(lambda: count_ticks(reference) >= end)
        return count_ticks(servers) > before


def wait_until_asleep(pool: Pool, servers, ticks: int = 10) -> None:
    wait_until(lambda: not has_ticked_beside_a_lent_server(pool, servers, ticks))


def keeps_running(pool: Pool, servers) -> bool:
    return all(has_ticked_beside_a_lent_server(pool, servers) for _ in range(2))


def test_an_idle_server_runs_no_timers_until_it_is_lent_again(pool: Pool) -> None:
    with pool.lend(Server, FAST_CRON) as server:
        assert keeps_running(pool, server)
    wait_until_asleep(pool, server)
    with pool.lend(Server, FAST_CRON) as again:
        assert again is server
        assert keeps_running(pool, server)


def test_an_idle_server_runs_while_a_client_is_connected(pool: Pool) -> None:
    with pool.lend(Server, FAST_CRON) as server:
        client = RawClient(server.nodes[0].port)
        client.call("PING")
    with client:
        assert keeps_running(pool, server)
    wait_until_asleep(pool, server)


def test_a_new_connection_wakes_an_idle_server(pool: Pool) -> None:
    with pool.lend(Server, FAST_CRON) as server:
        pass
    wait_until_asleep(pool, server)
    with RawClient(server.nodes[0].port) as client:
        assert client.call("BLPOP", "list", "0.01") == b"*-1\r\n"
    wait_until_asleep(pool, server)


@pytest.mark.parametrize("reason", ["pinned", "port", "dir", "keeps_data"])
def test_servers_that_may_be_needed_between_tests_keep_running(pool: Pool, reason: str, tmp_path) -> None:
    options = {"config": {"hz": 500}}
    if reason == "pinned":
        pool.pin(Server, options, {})
    elif reason == "port":
        options["port"] = free_port()
    elif reason == "dir":
        options["config"]["dir"] = tmp_path
    else:
        pool.keeps_data = True
    with pool.lend(Server, options) as server:
        pass
    assert keeps_running(pool, server)


def test_a_sleeping_cluster_can_be_restarted_by_its_reset(pool: Pool) -> None:
    options = {"primaries": 1, "replicas_per_primary": 1, **FAST_CRON}
    with pool.lend(Cluster, options) as cluster:
        pool.thread.run(cluster.nodes[1].restart())
    wait_until_asleep(pool, cluster)
    with pool.lend(Cluster, options) as again:
        assert again is cluster
        assert [node.is_replica for node in cluster.nodes] == [False, True]


@pytest.mark.level(3)
@pytest.mark.parametrize(
    ("kind", "timeout"), [(Cluster, {"node_timeout_ms": 500}), (SentinelGroup, {"down_after_ms": 500})]
)
def test_a_long_sleep_leaves_no_trace(pool: Pool, kind, timeout) -> None:
    options = {**timeout, **FAST_CRON}
    with pool.lend(kind, options) as group:
        servers = [node.server for node in group.nodes]
    wait_until_asleep(pool, group, ticks=60)
    # Longer than both timeouts, and than the two seconds after which a sentinel enters TILT.
    assert not has_ticked_beside_a_lent_server(pool, group, ticks=750)
    with pool.lend(kind, options):
        seconds, microseconds = pool.thread.call(group.nodes[0].run, "TIME")
        assert int(seconds) + int(microseconds) / 1e6 == pytest.approx(time.time(), abs=1)
        assert has_ticked_beside_a_lent_server(pool, group, ticks=200)
        assert [node.server for node in group.nodes] == servers
        assert pool.thread.call(lambda: group.story) == ""
        assert "tilt" not in pool.thread.call(lambda: group.log)
