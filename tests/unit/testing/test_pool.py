"""The pool that resets servers after a test and reuses them in later tests."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.testing.fixtures.pool import Pool
from tests.support.wire import RawClient, encode


class UnresettableServer(Server):
    async def reset(self) -> None:
        raise TimeoutError


def is_running(servers) -> bool:
    return any(node.is_up for node in servers.nodes)


@pytest.fixture
def pool() -> Iterator[Pool]:
    pool = Pool()
    yield pool
    pool.close()


def test_servers_are_reset_and_reused_for_the_same_options(pool: Pool) -> None:
    with pool.lend(Server, {"seed": 1}) as first:
        pool.thread.call(first.nodes[0].run, "SET", "key", "value")
    with pool.lend(Server, {"seed": 2}) as other:
        assert other is not first
    with pool.lend(Server, {"seed": 1}) as again:
        assert again is first
        assert pool.thread.call(again.nodes[0].run, "DBSIZE") == 0


def test_servers_borrowed_from_the_pool_at_the_same_time_are_different(pool: Pool) -> None:
    with pool.lend(Server, {}) as first, pool.lend(Server, {}) as second:
        assert first is not second
    assert [is_running(first), is_running(second)] == [True, True]
    pool.close()
    assert [is_running(first), is_running(second)] == [False, False]


def test_a_server_that_cannot_be_reset_is_replaced_with_a_warning(pool: Pool) -> None:
    with pool.lend(UnresettableServer, {}) as first:
        pool.thread.call(first.nodes[0].kill)  # A running server would be cleared without `reset`.
    warned = pytest.warns(RuntimeWarning, match="could not be reset")
    with warned, pool.lend(UnresettableServer, {}) as second:
        assert second is not first
    assert first.nodes == []


def test_a_dead_server_with_real_files_is_replaced_without_a_warning(pool: Pool, tmp_path) -> None:
    for _ in range(2):
        with pool.lend(Server, {"config": {"dir": tmp_path}}) as server:
            assert server.nodes[0].is_up
            pool.thread.call(server.nodes[0].kill)


def test_a_full_pool_stops_its_least_recently_used_server(pool: Pool) -> None:
    lent = []
    for seed in range(4):
        with pool.lend(Server, {"seed": seed}) as server:
            lent.append(server)
    with pool.lend(Server, {"seed": 0}) as again:
        assert again is lent[0]
    with pool.lend(Server, {"seed": 4}):
        pass
    assert list(map(is_running, lent)) == [True, False, True, True]


def test_the_pool_stops_idle_clusters_when_they_exceed_its_node_limit(pool: Pool, monkeypatch) -> None:
    monkeypatch.setattr("pyredis_cluster.testing.fixtures.pool._MAX_IDLE_NODES", 5)
    lent = []
    for size in (1, 2, 3, 6):
        with pool.lend(Cluster, {"primaries": size, "replicas_per_primary": 0}) as cluster:
            lent.append(cluster)
        if size == 3:
            assert list(map(is_running, lent)) == [False, True, True]
    assert list(map(is_running, lent)) == [False, False, False, True]
    with pool.lend(Server, {}):
        assert not is_running(lent[-1])


@pytest.mark.level(2)
def test_the_pool_keeps_servers_that_hold_data_running_if_keep_data_is_set() -> None:
    with contextlib.closing(Pool(keeps_data=True)) as pool:
        lent = []
        for seed in range(7):
            with pool.lend(Server, {"seed": seed}) as server:
                lent.append(server.nodes[0])
                if not seed:
                    pool.thread.call(lent[0].run, "SET", "key", "kept")
        assert not lent[1].is_up
        with pool.lend(Server, {"seed": 0}) as server:
            assert pool.thread.call(server.nodes[0].run, "GET", "key") == b"kept"
    assert not lent[0].is_up


def test_writes_sent_to_a_paused_server_are_answered_and_leave_no_data_for_the_next_test(pool: Pool) -> None:
    with pool.lend(Server, {}) as server:
        node = server.nodes[0]
        pool.thread.call(node.pause)
        client = RawClient(node.port)
        client.send_bytes(encode(["SET", "key", "late"]) * 1500)
    with client, pool.lend(Server, {}):
        assert {client.read() for _ in range(1500)} == {b"+OK\r\n"}
        assert client.call("DBSIZE") == b":0\r\n"
