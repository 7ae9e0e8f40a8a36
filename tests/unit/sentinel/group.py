"""A sentinel with open links to a whole group, for tests that call single steps at exact times."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.sentinel.instance import Master
from pyredis_cluster.sentinel.ready import Step
from pyredis_cluster.sentinel.state import SentinelState
from tests.unit.sentinel.bench import Bench


class Group(Bench):
    """A master, three replicas and `sentinels` sentinels, this one included. All have just answered.

    The timeouts are the defaults: an instance is down after 30 seconds, and a failover has 180 seconds.
    """

    def __init__(self, sentinels: int = 3, quorum: int = 2) -> None:
        lines = [f"sentinel known-replica mymaster 127.0.0.1 {port}" for port in (6380, 6381, 6382)]
        for number in range(1, sentinels):
            lines.append(f"sentinel known-sentinel mymaster 127.0.0.1 {26379 + number} {number:040}")
        super().__init__(*lines, monitor=f"sentinel monitor mymaster 127.0.0.1 6379 {quorum}")
        self.connect()
        self.master = self.state.masters[b"mymaster"]
        self.replicas = list(self.master.replicas.values())
        self.others = list(self.master.sentinels.values())
        for instance in (self.master, *self.replicas, *self.others):
            instance.link.restart(self.now_ms)
            instance.link.awaited_ping_ms = 0
        for replica in self.replicas:
            replica.info_ms = self.now_ms
        for other in self.others:
            other.last_opinion_ms = self.now_ms

    def call(self, step: Callable[[SentinelState, Master], object], after_ms: int = 0) -> list[Step]:
        """Advance the clock without a tick, and run one step for the master. Returns its effects."""
        self.now_ms += after_ms
        step(self.state, self.master)
        return self.done()
