"""A cluster client of the fixtures has the slot table of a plain one, and sends the same requests for it.

`tests/guest/with_old_redis_py.py` compares them with the oldest redis-py.
"""

from __future__ import annotations

import logging
import re
from contextlib import closing

import pytest
import redis
import redis.asyncio

from pyredis_cluster.testing.clients.slot_table import _complete_ranges

pytestmark = pytest.mark.skipif(redis.VERSION < (8, 2), reason="uses the names of redis-py 8.2")


def layout(client):
    manager = client.nodes_manager
    slots = [(slot, [node.name for node in nodes]) for slot, nodes in manager.slots_cache.items()]
    roles = {name: node.server_type for name, node in manager.nodes_cache.items()}
    return sorted(slots), roles, {name: type(node) for name, node in manager.startup_nodes.items()}


def plain(cluster, **options):
    return closing(redis.RedisCluster.from_url(cluster.url, **options))


def is_lazy(client):
    return not isinstance(client.nodes_manager.slots_cache, dict)


def requests_for_slots(cluster):
    stats = b"".join(node.run("INFO", "commandstats") for node in cluster.nodes)
    return sum(map(int, re.findall(rb"cluster\|slots:calls=(\d+)", stats)))


def let_nodes_agree(cluster):
    for _ in range(60):
        first, *others = (node.run("CLUSTER", "SLOTS") for node in cluster.nodes)
        if all(other == first for other in others):
            return
        cluster.clock.advance(1)
    pytest.fail("the nodes still have different views")


CHANGES = {
    "none": lambda cluster: None,
    "failover": lambda cluster: cluster.fail_over(cluster.replicas_for("key")[0]),
    "reshard": lambda cluster: cluster.half_migrate("key", moved=0).finish(),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_new_client_has_the_same_slot_table_as_a_plain_client(redis_cluster, change):
    redis_cluster.client().close()
    CHANGES[change](redis_cluster)
    let_nodes_agree(redis_cluster)  # The two clients may ask different nodes.
    before = requests_for_slots(redis_cluster)
    client = redis_cluster.client()
    assert requests_for_slots(redis_cluster) == before + 1
    assert is_lazy(client)
    with plain(redis_cluster) as expected:
        for slot in (0, 1, 2, 5460, 5461, client.keyslot("key"), 16383, 16384, -1):
            assert client.nodes_manager.slots_cache.get(slot) == expected.nodes_manager.slots_cache.get(slot)
        assert layout(client) == layout(expected)
        assert vars(client.nodes_manager).keys() == vars(expected.nodes_manager).keys()
    assert not any("execute_command" in vars(node.redis_connection) for node in client.get_nodes())


async def test_a_new_async_client_has_the_same_slot_table_as_a_plain_client(async_redis_cluster):
    async with async_redis_cluster.client() as client:
        assert requests_for_slots(async_redis_cluster) == 1
        assert is_lazy(client)
        assert client.nodes_manager.require_full_coverage
        assert type(client.nodes_manager) is redis.asyncio.cluster.NodesManager
        async with redis.asyncio.RedisCluster.from_url(async_redis_cluster.url) as expected:
            assert layout(client) == layout(expected)


def test_a_moved_redirection_updates_the_slot_table_of_only_the_redirected_client(redis_cluster):
    client, other = redis_cluster.client(), redis_cluster.client()
    before = layout(other)
    with plain(redis_cluster) as expected:
        CHANGES["reshard"](redis_cluster)
        assert client.get("key") is expected.get("key") is None
        assert layout(client) == layout(expected) != before
    assert layout(other) == before


def test_the_slot_table_of_a_cluster_client_behaves_like_a_dict(redis_cluster):
    table = redis_cluster.client().nodes_manager.slots_cache
    copy = table.copy()
    assert table == copy
    assert repr(table).startswith("{0: [")
    del table[7]
    assert (7 in table, len(table), len(copy)) == (False, 16383, 16384)
    table.clear()
    assert table.get(8) is None


def test_a_cluster_client_asks_the_next_node_if_cluster_slots_fails(redis_cluster):
    for node in redis_cluster.nodes[1:]:
        node.faults.error("ERR no", commands="cluster|slots")
    assert len(redis_cluster.client().nodes_manager.slots_cache) == 16384
    redis_cluster.nodes[0].faults.error("ERR no", commands="cluster|slots")
    with pytest.raises(redis.exceptions.RedisClusterException, match="cannot be connected"):
        redis_cluster.client()


async def test_an_async_cluster_client_can_initialize_again_after_cluster_slots_failed(async_redis_cluster):
    client = async_redis_cluster.client()
    for node in async_redis_cluster.nodes:
        node.faults.error("ERR no", commands="cluster|slots", times=1)
    with pytest.raises(redis.exceptions.RedisClusterException, match="cannot be connected"):
        await client.initialize()
    async with client:
        assert await client.incr("n") == 1


def test_creating_a_cluster_client_raises_if_a_slot_is_not_covered(redis_cluster):
    for node in redis_cluster.nodes:
        node.run("CLUSTER", "DELSLOTS", 5)
    with pytest.raises(redis.exceptions.RedisClusterException, match="16383 of 16384 covered"):
        redis_cluster.client()
    assert not is_lazy(redis_cluster.client(require_full_coverage=False))


async def test_initializing_an_async_cluster_client_raises_if_a_slot_is_not_covered(async_redis_cluster):
    for node in async_redis_cluster.nodes:
        node.run("CLUSTER", "DELSLOTS", 5)
    with pytest.raises(redis.exceptions.RedisClusterException, match="16383 of 16384 covered"):
        await async_redis_cluster.client().initialize()


@pytest.mark.parametrize(
    "reply", [None, b"OK", [], [[0]], [[0, 16382]], [[0, 9], [9, 16383]], [[0, 16384]], [[b"0", b"16383"]]]
)
def test_a_cluster_slots_reply_with_gaps_overlaps_or_bad_types_yields_no_slot_ranges(reply):
    assert _complete_ranges(reply) == []


def test_a_client_builds_the_normal_slot_table_if_redis_pys_nodes_manager_is_patched(
    redis_cluster, monkeypatch
):
    initialize = redis.cluster.NodesManager.initialize
    monkeypatch.setattr(redis.cluster.NodesManager, "initialize", lambda self: initialize(self))
    client = redis_cluster.client()
    assert not is_lazy(client)
    assert client.incr("n") == 1


async def test_an_async_client_builds_the_normal_slot_table_if_its_nodes_manager_is_patched(
    async_redis_cluster, monkeypatch
):
    manager = redis.asyncio.cluster.NodesManager
    initialize = manager.initialize
    monkeypatch.setattr(manager, "initialize", lambda self, **options: initialize(self, **options))
    async with async_redis_cluster.client() as client:
        assert not is_lazy(client)
        assert await client.incr("n") == 1


async def test_the_debug_log_of_an_async_client_shows_full_slot_coverage_and_no_cluster_slots_failure(
    async_redis_cluster, caplog
):
    with caplog.at_level(logging.DEBUG, "redis"):
        async with async_redis_cluster.client():
            assert "slots fully covered: True" in caplog.text
            assert "CLUSTER SLOTS failed" not in caplog.text


async def test_a_slots_refresh_event_listener_of_an_async_client_sees_all_slots(async_redis_cluster):
    sizes = []

    class Listener(redis.event.AsyncEventListenerInterface):
        async def listen(self, event):
            sizes.append(len(client.nodes_manager.slots_cache))

    dispatcher = redis.event.EventDispatcher({redis.event.AsyncAfterSlotsCacheRefreshEvent: [Listener()]})
    client = async_redis_cluster.client(event_dispatcher=dispatcher)
    async with client:
        assert sizes == [16384]
