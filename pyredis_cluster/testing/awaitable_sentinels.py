"""Servers with sentinels for asynchronous tests. The event loop of the test runs on while a method waits."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pyredis_cluster.testing.awaitable import AwaitableNode
from pyredis_cluster.testing.remote_clock import AwaitableClock
from pyredis_cluster.testing.remote_sentinels import RemoteSentinelGroup

if TYPE_CHECKING:
    from redis.asyncio import Redis
    from redis.asyncio.sentinel import Sentinel

    from pyredis_cluster.testing.loop_thread import LoopThread
    from pyredis_cluster.testing.sentinel_group import SentinelGroup
    from pyredis_cluster.testing.snapshot import Data


class AwaitableSentinelGroup(RemoteSentinelGroup[AwaitableNode]):
    """Servers with sentinels, for asynchronous tests with any event loop of asyncio.

    The fixture `async_redis_sentinel` gives one.
    """

    def __init__(self, group: SentinelGroup, thread: LoopThread) -> None:
        super().__init__(group, thread, AwaitableNode)

    @property
    def clock(self) -> AwaitableClock:
        """The clock of all servers, which a test can move. Raises RuntimeError if they are not started."""
        return self.nodes[0].clock

    def client(self, **options: Any) -> Redis:
        """An asynchronous redis-py client that always asks the sentinels for the primary.

        Takes the options of `redis.asyncio.Redis`. The passwords are set already.
        """
        return self._group.client(**options)

    def sentinel_client(self, **options: Any) -> Sentinel:
        """An asynchronous redis-py `Sentinel`, for `slave_for` and other methods.

        Takes the options of `redis.asyncio.sentinel.Sentinel`. The passwords are set already.
        """
        return self._group.sentinel_client(**options)

    async def fail_over(self, limit_s: float = 60.0) -> None:
        """Make a sentinel fail over to a replica (SENTINEL FAILOVER), and wait until all servers follow it.

        Raises LookupError if no primary runs, `hiredis.ReplyError` if the sentinel refuses, and TimeoutError
        after `limit_s` seconds.
        """
        await self._thread.wait(self._group.fail_over(limit_s))

    async def restore(self, snapshot: Data) -> None:
        """Replace the data of the primary with that of a snapshot, and wait until the replicas have it.

        O(data). Raises LookupError if no primary runs, and TimeoutError if the replicas take too long.
        """
        await self._thread.wait(self._group.restore(snapshot))

    async def reset(self) -> None:
        """Return to the state after the start: the original roles, without data and faults.

        This takes milliseconds if the roles have not changed and all nodes run. Otherwise all nodes are
        started again. Raises StartError and TimeoutError if that fails.
        """
        await self._thread.wait(self._group.reset())

    async def wait_ready(self, limit_s: float = 60.0) -> None:
        """Wait until the sentinels agree on a primary, and all other servers are replicas in sync with it.

        Nodes that are down or paused are ignored. Raises TimeoutError, which names the reason, after
        `limit_s` seconds.
        """
        await self._thread.wait(self._group.wait_ready(limit_s))
