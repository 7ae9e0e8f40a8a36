"""Starts clusters of three primaries with a replica each, ours or real ones, and moves slots in them."""

from __future__ import annotations

import contextlib
import random
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from pyredis_cluster.cluster.initial_config import NewNode, initial_nodes_confs
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from pyredis_cluster.protocol.slots import key_slot

HOST = "127.0.0.1"
OURS = (sys.executable, "-m", "pyredis_cluster")
_PRIMARIES = 3
_LIMIT_S = 30.0
_DIRECTIVES = {
    "cluster-node-timeout": "1000",
    # Prevent failovers by default, since nodes can seem to have failed on a busy machine. Tests of failovers
    # call `allow_failover`.
    "cluster-replica-no-failover": "yes",
    "enable-debug-command": "local",
    "repl-diskless-sync-delay": "0",
    "repl-ping-replica-period": "1",
    "save": "",
}


def until(holds: Callable[[], object], what: str) -> None:
    """Poll until `holds()` is true. Raises TimeoutError, which mentions `what`."""
    deadline_s = time.monotonic() + _LIMIT_S
    while not holds():
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"waited in vain: {what}")
        time.sleep(0.03)


class Node:
    """A client of a single node. It neither follows redirections nor repeats failed commands.

    Replies are `Any`, since redis-py has no types for them.
    """

    def __init__(self, port: int) -> None:
        options: dict[str, Any] = {"decode_responses": True, "protocol": 2, "socket_timeout": 5}
        self._client: Any = redis.Redis(port=port, retry=Retry(NoBackoff(), 0), **options)

    def ask(self, *words: str | bytes | float) -> Any:
        """Send a command and return the reply as redis-py converts it. Raises redis-py's errors."""
        return self._client.execute_command(*words)

    def ask_raw(self, *words: str | float) -> Any:
        """Send a command and return the reply without redis-py's conversions."""
        with self.begin(*words) as connection:
            return connection.read_response()

    @contextlib.contextmanager
    def begin(self, *words: str | float) -> Iterator[Any]:
        """Send a command without waiting for its reply. Yields the connection, and closes it afterwards."""
        # Not `make_connection`, which counts towards the limit of the pool for ever.
        pool = self._client.connection_pool
        connection = pool.connection_class(**pool.connection_kwargs)
        connection.connect()
        try:
            connection.send_command(*words)
            yield connection
        finally:
            connection.disconnect()

    def info(self, section: str) -> dict[str, Any]:
        """The fields of a section of INFO."""
        return dict(self._client.info(section))


class Stage:
    """A cluster of six nodes on consecutive ports: at first three primaries, then the replica of each."""

    def __init__(self, port: int, *, is_real: bool) -> None:
        self.ports = range(port, port + 2 * _PRIMARIES)
        self.is_real = is_real
        self._clients = {each: Node(each) for each in self.ports}

    @property
    def addresses(self) -> list[str]:
        """The addresses of the first three nodes, which test programs get as arguments."""
        return [f"{HOST}:{port}" for port in self.ports[:_PRIMARIES]]

    def node(self, port: int) -> Node:
        """The client of the node at this port."""
        return self._clients[port]

    def id(self, port: int) -> str:
        """The cluster node id of the node at this port."""
        return str(self.node(port).ask("CLUSTER MYID"))

    def owner(self, key: str) -> int:
        """The port of the owner of a key's slot, according to the first node that answers."""
        return next(ports[0] for first, last, ports in self._shares() if first <= slot_of(key) <= last)

    def replica_of(self, port: int) -> int:
        """The port of a replica of the primary at `port`."""
        return next(ports[1] for _, _, ports in self._shares() if ports[0] == port and len(ports) > 1)

    def another(self, port: int) -> int:
        """The port of a primary other than the one at `port`."""
        return next(ports[0] for _, _, ports in self._shares() if ports[0] != port)

    def _shares(self) -> list[tuple[int, int, list[int]]]:
        for port in self.ports:
            with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
                reply = self.node(port).ask_raw("CLUSTER", "SLOTS")
                return [(share[0], share[1], [node[1] for node in share[2:]]) for share in reply]
        raise ConnectionError("no node answers")

    def is_primary(self, port: int) -> bool:
        """Whether a node answers that it is a primary."""
        try:
            return bool(self.node(port).ask("ROLE")[0] == "master")
        except (redis.ConnectionError, redis.TimeoutError):
            return False

    def is_well(self) -> bool:
        """Whether all nodes report that the cluster is ok, and each primary has a replica in sync."""
        try:
            return all(
                self.node(port).ask("CLUSTER INFO")["cluster_state"] == "ok"
                and (role := self.node(port).ask("ROLE"))
                and (role[0] == "master" or role[3] == "connected")
                for port in self.ports
            ) and all(len(ports) == 2 for _, _, ports in self._shares())
        except (redis.ConnectionError, redis.TimeoutError):
            return False

    def allow_failover(self) -> None:
        """Allow replicas to replace failed primaries."""
        for port in self.ports:
            self.node(port).ask("CONFIG", "SET", "cluster-replica-no-failover", "no")

    def is_copied(self, port: int, key: str) -> bool:
        """Set a key, and return whether a replica has received it within a second.

        `is_well` is not enough to know this: a replica may report that it is in sync before it receives new
        writes.
        """
        self.node(port).ask("SET", key, "")
        return bool(self.node(port).ask("WAIT", 1, 1000))

    def open_slot(self, slot: int, source: int, target: int) -> None:
        """Begin to move a slot: mark it as migrating on one node and as importing on the other."""
        self.node(target).ask("CLUSTER SETSLOT", slot, "IMPORTING", self.id(source))
        self.node(source).ask("CLUSTER SETSLOT", slot, "MIGRATING", self.id(target))

    def move_keys(self, source: int, target: int, *keys: str) -> None:
        """Move some keys of a slot that `open_slot` has prepared."""
        self.node(source).ask("MIGRATE", HOST, target, "", 0, 5000, "KEYS", *keys)

    def close_slot(self, slot: int, source: int, target: int) -> None:
        """Finish a move that `open_slot` began: move the remaining keys, and assign the slot to `target`."""
        while keys := self.node(source).ask("CLUSTER GETKEYSINSLOT", slot, 100):
            self.move_keys(source, target, *keys)
        for port in (target, source):
            self.node(port).ask("CLUSTER SETSLOT", slot, "NODE", self.id(target))

    def errors(self, code: str) -> int:
        """How many error replies with this code all nodes have sent."""
        counts = 0
        for port in self.ports:
            stats = self.node(port).info("errorstats").get(f"errorstat_{code}", {})
            counts += stats.get("count", 0)
        return counts


def slot_of(key: str) -> int:
    """A key's slot."""
    return key_slot(key.encode())


@contextlib.contextmanager
def our_cluster(port: int, directory: Path) -> Iterator[Stage]:
    """Run six of our nodes in one process with `pyredis-cluster up`."""
    options = ["--primaries", str(_PRIMARIES), "--replicas", "1", "--port", str(port)]
    with up([*options, *_words(_DIRECTIVES), "--enable-fault-command", "local"], directory):
        stage = Stage(port, is_real=False)
        # The first reply to COMMAND imports all commands. On a busy machine, that takes longer than the short
        # timeouts of the clients, which send it when they connect.
        for each in stage.ports:
            stage.node(each).ask_raw("COMMAND")
        yield stage


@contextlib.contextmanager
def up(options: list[str], directory: Path) -> Iterator[None]:
    """Run `pyredis-cluster up` and wait until it is ready.

    Raises ChildProcessError if it ends too early or if its output has a traceback.
    """
    log = directory / "up.log"
    with _process([*OURS, "up", *options], directory, log) as process:
        until(lambda: process.poll() is not None or b"is ready" in log.read_bytes(), "up is ready")
        if process.poll() is not None:
            raise ChildProcessError(f"up ended: {log.read_text()}")
        yield
        if "Traceback" in log.read_text():
            raise ChildProcessError(f"up had an error of its own: {log.read_text()}")


@contextlib.contextmanager
def standalone(port: int, directory: Path, program: Sequence[str] = OURS) -> Iterator[None]:
    """Run a standalone server. Raises ChildProcessError if its output has a traceback."""
    log = directory / "standalone.log"
    command = [*program, "--port", str(port), "--save", "", "--dir", str(directory)]
    with _process(command, directory, log):
        until(lambda: b"Ready to accept" in log.read_bytes(), "the server is ready")
        yield
        if "Traceback" in log.read_text():
            raise ChildProcessError(f"the server had an error of its own: {log.read_text()}")


def _words(directives: dict[str, str]) -> list[str]:
    return [word for name, value in directives.items() for word in (f"--{name}", value)]


@contextlib.contextmanager
def real_cluster(program: str, port: int, directory: Path) -> Iterator[Stage]:
    """Run a cluster of real servers, with one process of `program` for each node."""
    stage = Stage(port, is_real=True)
    new_nodes = [NewNode(HOST, each, each + BUS_PORT_OFFSET) for each in stage.ports]
    with contextlib.ExitStack() as processes:
        for each, nodes_conf in zip(
            stage.ports, initial_nodes_confs(new_nodes, _PRIMARIES, random.Random()), strict=True
        ):
            home = directory / str(each)
            home.mkdir()
            (home / "nodes.conf").write_text(nodes_conf)
            command = [program, "--port", str(each), "--cluster-enabled", "yes", "--bind", HOST]
            command += _words(_DIRECTIVES)
            processes.enter_context(_process(command, home, home / "server.log"))
        until(stage.is_well, f"real nodes on {port}")
        yield stage


@contextlib.contextmanager
def _process(command: list[str], directory: Path, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with open(log, "wb") as output:
        process = subprocess.Popen(
            command, cwd=directory, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT
        )
    try:
        yield process
    finally:
        process.terminate()
        try:
            process.wait(10)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
