"""Cluster clients of the fixtures start quickly, and otherwise behave as those of redis-py do."""

from __future__ import annotations

import sys
import threading

import pytest
import redis

from pyredis_cluster import Cluster

pytestmark = [
    pytest.mark.usefixtures("_long_wait_for_loop"),
    pytest.mark.skipif(sys.platform == "win32", reason="Windows has no direct connections"),
]


def count_command_requests(cluster):
    stats = (node.run("INFO", "commandstats") for node in cluster.nodes)
    return sum(b"cmdstat_command:" in each for each in stats)


def test_later_cluster_clients_reuse_the_cached_command_table(redis_cluster, threads):
    redis_cluster.client().close()
    redis_cluster.reset()
    with redis_cluster.client() as client:
        assert client.mset_nonatomic({"a": 1, "b": 2})
        assert client.zunion(["{a}1", "{a}2"]) == []  # Only the table says where these keys are.
    assert count_command_requests(redis_cluster) == 0
    assert threading.get_ident() in threads


@pytest.mark.skipif(redis.VERSION < (8, 2), reason="uses the names of redis-py 8.2")
def test_each_client_gets_its_own_copy_of_the_command_tables(redis_cluster):
    for _ in range(2):
        earlier = redis_cluster.client().commands_parser
        earlier.commands.clear()
        earlier._movablekeys_specs.clear()
    parser = redis_cluster.client().commands_parser
    with redis.RedisCluster.from_url(redis_cluster.url) as plain:
        assert parser.commands == plain.commands_parser.commands
        assert parser._movablekeys_specs == plain.commands_parser._movablekeys_specs


def test_a_redis_py_commands_parser_with_unknown_attributes_is_still_fully_initialized(monkeypatch):
    initialize = redis.cluster.CommandsParser.initialize

    def initialize_more(parser, client):
        initialize(parser, client)
        parser.names = set(parser.commands)

    monkeypatch.setattr(redis.cluster.CommandsParser, "initialize", initialize_more)
    with Cluster(replicas_per_primary=0) as cluster:
        for _ in range(2):
            assert "get" in cluster.client().commands_parser.names


async def test_later_async_cluster_clients_reuse_the_cached_command_table(async_redis_cluster, threads):
    async with async_redis_cluster.client():
        await async_redis_cluster.reset()
    async with async_redis_cluster.client() as client:
        assert await client.zunion(["{a}1", "{a}2"]) == []
    assert count_command_requests(async_redis_cluster) == 0
    assert threading.get_ident() in threads


def test_the_cached_command_table_is_not_given_to_a_user_without_permission_to_read_it():
    with Cluster(replicas_per_primary=0) as cluster:
        cluster.client().close()
        for node in cluster.nodes:
            node.run("ACL", "SETUSER", "default", "-command")
        with pytest.raises(redis.exceptions.NoPermissionError):
            cluster.client()
