"""Plays random failovers, promotions by hand, kills and saves on the nodes of `up --dir`."""

from __future__ import annotations

import contextlib
import random

from tests.deployment.drivers import RefusedError, ask
from tests.support.detached import DetachedUp
from tests.support.program import wait_until
from tests.support.wire import ConnectionClosedError

SHAPES = {
    "replicas": "--standalone --replicas 2",
    "endpoint": "--standalone --replicas 2 --endpoint --down-after-ms 200",
    "sentinels": "--sentinels 1 --quorum 1 --replicas 2",
    "cluster": "--primaries 2 --replicas 1",
}
_STEP_COUNT = 6


class RoleHistory:
    """The history with this `seed`. Each step is followed by writes. Nodes may refuse a step."""

    def __init__(self, nodes: DetachedUp, shape: str, seed: int) -> None:
        self._nodes = nodes
        self._shape = shape
        self._seed = seed
        self._random = random.Random(f"{shape} {seed}")
        self._servers: list[int] = []
        self._running: list[int] = []
        self.steps: list[str] = []

    def play(self) -> None:
        """Start the nodes and play the history. Seed 0 has only a promotion, and odd seeds have an AOF."""
        aof = "yes" if self._seed % 2 else "no"
        self._nodes.up("--port", "auto", "--appendonly", aof, *SHAPES[self._shape].split())
        self._servers = self._nodes.ports[:-1] if self._shape == "sentinels" else self._nodes.ports
        self._running = list(self._servers)
        self._write()
        for port in self._servers:
            self._ask(port, "SAVE")
        steps = [self._promote, self._promote, self._fail_over, self._end_any, self._start, self._persist]
        for step in self._random.choices(steps, k=_STEP_COUNT) if self._seed else [self._promote]:
            self.steps.append(step.__name__)
            with contextlib.suppress(RefusedError):
                step()
            self._write()
        for port in list(self._running):
            if self._seed and self._random.random() < 0.4:
                self._end(port, "kill")

    def wait_for_primaries(self) -> list[int]:
        """Return the ports of the primaries, once the restarted nodes agree on them."""
        self._running = list(self._servers)
        wait_until(lambda: len(self._list(b"master")) == (2 if self._shape == "cluster" else 1))
        return self._list(b"master")

    def _ask(self, port: int, *words: object):
        """Send a command. Repeat it after CLIENT KILL, which a sentinel sends with each change of role."""
        if self._shape == "sentinels":
            with contextlib.suppress(ConnectionClosedError):
                return ask(port, *words)
        return ask(port, *words)

    def _list(self, role: bytes) -> list[int]:
        return [port for port in self._running if self._ask(port, "ROLE")[0] == role]

    def _write(self) -> None:
        """Write to the keys of both shards on each primary, and give the replicas a moment to follow."""
        step = len(self.steps)
        for port in self._list(b"master"):
            for tag in "ab":
                with contextlib.suppress(RefusedError):
                    self._ask(port, "MSET", f"{{{tag}}}last", step, f"{{{tag}}}{step}", port)
            with contextlib.suppress(RefusedError):
                self._ask(port, "WAIT", 1, 100)

    def _end(self, port: int, action: str) -> None:
        self.steps.append(f"{action} {port}")
        self._nodes.run("node", action, port)
        self._running.remove(port)

    def _end_any(self) -> None:
        if len(self._running) > 1:
            self._end(self._random.choice(self._running), self._random.choice(["stop", "kill"]))

    def _start(self) -> None:
        if ended := [port for port in self._servers if port not in self._running]:
            port = self._random.choice(ended)
            self._nodes.run("node", "start", port)
            self._running.append(port)

    def _persist(self) -> None:
        commands = ["SAVE", "BGREWRITEAOF", "CONFIG SET appendonly yes", "CONFIG SET appendonly no"]
        self._ask(self._random.choice(self._running), *self._random.choice(commands).split())

    def _promote(self) -> None:
        """End the primary of a replica, and promote a replica by hand, unless the endpoint does that."""
        if not (replicas := self._list(b"slave")):
            return
        replica = self._random.choice(replicas)
        role = self._ask(replica, "ROLE")
        if role[0] == b"slave" and int(role[2]) in self._running:
            self._end(int(role[2]), self._random.choice(["stop", "kill"]))
        if self._shape == "endpoint":
            wait_until(lambda: bool(self._list(b"master")))
        elif self._shape == "cluster":
            self._ask(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        else:
            self._ask(replica, "REPLICAOF", "NO", "ONE")

    def _fail_over(self) -> None:
        """Begin a planned failover, and wait for it only briefly, because the nodes may be unable to."""
        primaries = self._list(b"master")
        replicas = self._list(b"slave")
        if not primaries or not replicas:
            return
        if self._shape == "cluster":
            self._ask(self._random.choice(replicas), "CLUSTER", "FAILOVER")
        elif self._shape == "sentinels":
            self._ask(self._nodes.ports[-1], "SENTINEL", "FAILOVER", "mymaster")
        else:
            self._ask(primaries[0], "FAILOVER", "TIMEOUT", 1000)
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not set(self._list(b"master")) <= set(primaries), limit_s=2)
