"""Servers with sentinels for tests without an event loop."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pyredis_cluster.testing.blocking import BlockingNode
from pyredis_cluster.testing.remote_clock import BlockingClock
from pyredis_cluster.testing.remote_sentinels import RemoteSentinelGroup

if TYPE_CHECKING:
    from redis import Redis
    from redis.sentinel import Sentinel

    from pyredis_cluster.testing.loop_thread import LoopThread
    from pyredis_cluster.testing.sentinel_group import SentinelGroup
    from pyredis_cluster.testing.snapshot import Data


class BlockingSentinelGroup(RemoteSentinelGroup[BlockingNode]):
    """Servers with sentinels, for tests without an event loop.

    `with SentinelGroup() as group` and the fixture `redis_sentinel` give one.
    """

    def __init__(self, group: SentinelGroup, thread: LoopThread) -> None:
        super().__init__(group, thread, BlockingNode)

    @property
    def clock(self) -> BlockingClock:
        """The clock of all servers, which a test can move. Raises RuntimeError if they are not started."""
        return self.nodes[0].clock

    def client(self, **options: Any) -> Redis:
        """A redis-py client that always asks the sentinels for the primary.

        Takes the options of `redis.Redis`. The passwords are set already.
        """
        from pyredis_cluster.testing.sentinel_clients import PrimaryClient

        client: Redis = self.sentinel_client().master_for(
            self.master_name, redis_class=PrimaryClient, **options
        )
        return self._group.surroundings.clients.add(client, keep=True)

    def sentinel_client(self, **options: Any) -> Sentinel:
        """A redis-py `Sentinel`, for `slave_for` and other methods.

        Takes the options of `redis.sentinel.Sentinel`. The passwords are set already.
        """
        from redis.sentinel import Sentinel

        manager = Sentinel(self.sentinel_addresses, **self._group.sentinel_client_options(options))
        for client in manager.sentinels:
            self._group.surroundings.clients.add(client)
        return manager

    def fail_over(self, limit_s: float = 60.0) -> None:
        """Make a sentinel fail over to a replica (SENTINEL FAILOVER), and wait until all servers follow it.

        Raises LookupError if no primary runs, `hiredis.ReplyError` if the sentinel refuses, and TimeoutError
        after `limit_s` seconds.
        """
        self._thread.run(self._group.fail_over(limit_s))

    def restore(self, snapshot: Data) -> None:
        """Replace the data of the primary with that of a snapshot, and wait until the replicas have it.

        O(data). Raises LookupError if no primary runs, and TimeoutError if the replicas take too long.
        """
        self._thread.run(self._group.restore(snapshot))

    def reset(self) -> None:
        """Return to the state after the start: the original roles, without data and faults.

        This takes milliseconds if the roles have not changed and all nodes run. Otherwise all nodes are
        started again. Raises StartError and TimeoutError if that fails.
        """
        self._thread.run(self._group.reset())

    def wait_ready(self, limit_s: float = 60.0) -> None:
        """Wait until the sentinels agree on a primary, and all other servers are replicas in sync with it.

        Nodes that are down or paused are ignored. Raises TimeoutError, which names the reason, after
        `limit_s` seconds.
        """
        self._thread.run(self._group.wait_ready(limit_s))
