"""A cluster of six processes for the benchmarks that kill, stop, promote or restart its nodes."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from tests.support.cluster_programs import agree, form, id_of, is_in_sync, is_ok, text_of, until, views
from tests.support.servers import Program, RunningServer, start_server
from tests.support.wire import RawClient

SHARDS = 3
_POLL_S = 0.01
_WRITERS = 5
_MOST_WRITES = 100_000
_LIMIT_S = 120.0
_LOG_BYTES = 1 << 22
# One key for each of the three shards, in their order.
_KEYS = ("key:0", "key:1", "key:3")


@dataclass(frozen=True)
class Failover:
    """When the steps of a failover were complete, in seconds after the primary was killed.

    `agreed_s`: a node reported that the cluster is not ok. `healed_s`: the replica was a primary, and all
    running nodes reported that the cluster is ok. `written_s`: a write to a slot of the killed primary
    succeeded.
    """

    agreed_s: float
    healed_s: float
    written_s: float


class Fleet:
    """A cluster of three primaries with one replica each.

    `pairs` has the present primary and replica of each shard.
    """

    def __init__(self, servers: list[RunningServer]) -> None:
        """`servers` are the primaries and then, in the same order, their replicas."""
        self.servers = servers
        self.pairs = list(zip(servers[:SHARDS], servers[SHARDS:], strict=True))

    def lose_primary(self, shard: int) -> Failover:
        """Kill the primary of a shard, wait until its replica has taken over, and restart the killed server.

        Returns how long the failover took. Raises AssertionError if it takes too long.
        """
        primary, replica = self.pairs[shard]
        with ExitStack() as stack:
            living = [server for server in self.servers if server is not primary]
            clients = [stack.enter_context(server.connect()) for server in living]
            writer = stack.enter_context(replica.connect())
            primary.kill()
            failover = _watch(clients, writer, _KEYS[shard])
        primary.restart()
        self.pairs[shard] = (replica, primary)
        self.wait_until_well()
        return failover

    def pause_primary(self, shard: int) -> int:
        """Stop the primary of a shard until its replica has taken over, while five clients write to it.

        Each client goes on writing until it is refused. Returns how many acknowledged writes were lost.
        """
        primary, replica = self.pairs[shard]
        keys = (f"{{{_KEYS[shard]}}}{time.time_ns()}:{number}" for number in range(_MOST_WRITES))
        acknowledged = []
        with ExitStack() as stack:
            writers = [stack.enter_context(primary.connect()) for _ in range(_WRITERS)]
            heir = stack.enter_context(replica.connect())
            assert all(writer.call("PING") == b"+PONG\r\n" for writer in writers)
            primary.pause()
            try:
                waiting = deque((writer, _write(writer, next(keys))) for writer in writers)
                until(lambda: heir.call("SET", _KEYS[shard], "x") == b"+OK\r\n", _LIMIT_S)
            finally:
                primary.resume()
            while waiting:
                writer, key = waiting.popleft()
                if writer.read() == b"+OK\r\n":
                    acknowledged.append(key)
                    waiting.append((writer, _write(writer, next(keys))))
            self.pairs[shard] = (replica, primary)
            self.wait_until_well()
            return sum(heir.call("EXISTS", key) == b":0\r\n" for key in acknowledged)

    def restart(self, replica: RunningServer) -> None:
        """Shut a replica down, start it again, and wait until the cluster is well. Raises AssertionError."""
        replica.process.terminate()
        replica.process.wait(_LIMIT_S)
        replica.restart()
        self.wait_until_well()
        # A vote is sent only over an open link, so a failover that starts earlier may time out.
        until(lambda: all("disconnected" not in text_of(each, "CLUSTER NODES") for each in self.servers))

    def fail_over(self, shard: int) -> None:
        """Send CLUSTER FAILOVER to a replica, and wait until the cluster is well. Raises AssertionError."""
        primary, replica = self.pairs[shard]
        with replica.connect() as client:
            assert client.call("CLUSTER", "FAILOVER") == b"+OK\r\n"
        self.pairs[shard] = (replica, primary)
        self.wait_until_well()

    def wait_until_well(self) -> None:
        """Wait until the cluster is ok, and each replica is in sync with its primary in `pairs`.

        Raises AssertionError if it takes too long.
        """
        until(self._is_well, _LIMIT_S)

    def _is_well(self) -> bool:
        if not (agree(self.servers) and all(map(is_ok, self.servers)) and self.is_in_place()):
            return False
        return all(map(is_in_sync, self.servers))

    def is_in_place(self) -> bool:
        """Whether every replica in `pairs` still replicates the primary that it is paired with."""
        known = views(self.servers[0])
        return all(known[id_of(replica)].primary == id_of(primary) for primary, replica in self.pairs)

    def verdicts(self) -> int:
        """How many times the logs of all nodes say that a node was marked as failed by a majority."""
        logs = [server.log(_LOG_BYTES) for server in self.servers]
        return sum(text.count("as failing (quorum reached)") for text in logs)


def _write(writer: RawClient, key: str) -> str:
    writer.send("SET", key, "x")
    return key


def _watch(clients: list[RawClient], writer: RawClient, key: str) -> Failover:
    """Poll all nodes, and try to write `key` to the replica, until the failover is complete."""
    start_s = time.perf_counter()
    agreed_s = healed_s = written_s = 0.0
    while not (healed_s and written_s):
        assert time.perf_counter() - start_s < _LIMIT_S, "no failover in time"
        if not written_s and writer.call("SET", key, "x") == b"+OK\r\n":
            written_s = time.perf_counter() - start_s
        if not healed_s:
            told = [client.call("CLUSTER", "INFO") for client in clients]
            is_ok_everywhere = all(b"cluster_state:ok" in info for info in told)
            now_s = time.perf_counter() - start_s
            if not is_ok_everywhere:
                agreed_s = agreed_s or now_s
            elif writer.call("ROLE").startswith(b"*3\r\n$6\r\nmaster"):
                healed_s = now_s
        time.sleep(_POLL_S)
    return Failover(agreed_s, healed_s, written_s)


@contextmanager
def fleet(program: Program, node_timeout_ms: int) -> Iterator[Fleet]:
    """Start a cluster of six nodes, and wait until it is healthy. The context ends the nodes at its exit."""
    options = ("--cluster-node-timeout", str(node_timeout_ms), "--repl-diskless-sync-delay", "0")
    with ExitStack() as stack:
        servers = [
            stack.enter_context(start_server(program, *options, cluster=True)) for _ in range(2 * SHARDS)
        ]
        form(servers[:SHARDS], servers[SHARDS:])
        formed = Fleet(servers)
        formed.wait_until_well()
        yield formed
