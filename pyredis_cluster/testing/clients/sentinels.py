"""redis-py clients that find the primary through sentinels, and also close the sentinel connections."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyredis_cluster.testing.clients.originals import (
    AsyncRedis,
    AsyncSentinelConnectionPool,
    Redis,
    SentinelConnectionPool,
)

_ACCESS_OPTIONS = ("username", "password", "credential_provider", "ssl", "ssl_certfile")


def select_access_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a client that decide which login and certificates its `Sentinel` must add."""
    return {name: options[name] for name in _ACCESS_OPTIONS if name in options}


def drop_access_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the other options, which must not undo the login that the `Sentinel` has chosen."""
    return {name: value for name, value in options.items() if name not in _ACCESS_OPTIONS}


class PrimaryClient(Redis):
    """A blocking client of the primary, whose `close` also closes the connections to the sentinels.

    Pass this class as `redis_class` to `redis.sentinel.Sentinel.master_for`.
    """

    def close(self) -> None:
        """Close the client and its connections to the sentinels."""
        super().close()
        pool = self.connection_pool
        if isinstance(pool, SentinelConnectionPool):
            for sentinel in pool.sentinel_manager.sentinels:
                sentinel.close()


class AsyncPrimaryClient(AsyncRedis):
    """An asyncio client of the primary, whose `aclose` also closes the connections to the sentinels.

    Pass this class as `redis_class` to `redis.asyncio.sentinel.Sentinel.master_for`.
    """

    async def aclose(self, close_connection_pool: bool | None = None) -> Any:
        """Close the client and its connections to the sentinels."""
        await super().aclose(close_connection_pool)
        pool = self.connection_pool
        if isinstance(pool, AsyncSentinelConnectionPool):
            for sentinel in pool.sentinel_manager.sentinels:
                await sentinel.aclose()

    if not hasattr(AsyncRedis, "aclose"):  # redis-py 4

        async def close(self, close_connection_pool: bool | None = None) -> None:
            """Close the client and its connections, also those to the sentinels."""
            await super().close(close_connection_pool=True)
            pool: Any = self.connection_pool
            for sentinel in pool.sentinel_manager.sentinels:
                await sentinel.close()
