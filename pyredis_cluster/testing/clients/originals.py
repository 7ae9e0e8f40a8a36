"""The real classes of redis-py, even while a test replaces them, as with `mock.patch("redis.Redis")`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.server.net.originals import original_class

if TYPE_CHECKING:
    import redis.asyncio

    Redis = redis.Redis
    Connection = redis.Connection
    RedisCluster = redis.RedisCluster
    ClusterNode = redis.cluster.ClusterNode
    Sentinel = redis.Sentinel
    SentinelConnectionPool = redis.SentinelConnectionPool
    AsyncRedis = redis.asyncio.Redis
    AsyncConnection = redis.asyncio.Connection
    AsyncRedisCluster = redis.asyncio.RedisCluster
    AsyncClusterNode = redis.asyncio.cluster.ClusterNode
    AsyncSentinel = redis.asyncio.Sentinel
    AsyncSentinelConnectionPool = redis.asyncio.SentinelConnectionPool
else:

    def _blocking_and_async_classes(module: str, name: str) -> list[type]:
        return [original_class(f"{package}.{module}", name) for package in ("redis", "redis.asyncio")]

    Redis, AsyncRedis = _blocking_and_async_classes("client", "Redis")
    Connection, AsyncConnection = _blocking_and_async_classes("connection", "Connection")
    RedisCluster, AsyncRedisCluster = _blocking_and_async_classes("cluster", "RedisCluster")
    ClusterNode, AsyncClusterNode = _blocking_and_async_classes("cluster", "ClusterNode")
    Sentinel, AsyncSentinel = _blocking_and_async_classes("sentinel", "Sentinel")
    SentinelConnectionPool, AsyncSentinelConnectionPool = _blocking_and_async_classes(
        "sentinel", "SentinelConnectionPool"
    )
