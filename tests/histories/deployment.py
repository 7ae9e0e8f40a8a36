"""The processes and clients of one deployment, and the actions on them.

A step is a line of actions, separated by `;`. Each action begins with the number of a node:

    1 kill                                 also start, stop (SIGSTOP), continue (SIGCONT), terminate (SIGTERM)
    1 linger                               gives the node a moment before the next action
    1 REPLICAOF 127.0.0.1 $port0           a request; `$port0` and `$id0` are the port and the id of node 0
    1 ASKING, GET {a}string                a pipeline
    1 @waiter BLPOP {a}list 0              a request of the bystander `waiter`, whose reply is not awaited
"""

from __future__ import annotations

import random
import re
import shlex
import tempfile
import time
from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from pyredis_cluster.cluster.initial_config import NewNode, initial_nodes_confs
from tests.support.ports import BUS_OFFSET, free_ports
from tests.support.replicating import wait_until
from tests.support.servers import Program, RunningServer, start_server
from tests.support.wire import ConnectionClosedError, RawClient, encode

NODE_COUNTS = {"replication": 3, "sentinel": 6, "cluster": 6}
SENTINELS = (3, 4, 5)
LEADER = 3
"""Only this sentinel can reach its quorum, and it corrects roles first, or chance would choose one."""
CLOSED = b"+(closed)\r\n"
TAGS = ("{b}", "{c}", "{a}")
"""A hash tag for each shard of a new cluster."""

_REPLY_LIMIT_S = 0.5
_LINGER_S = 0.3
# Without periodic pings, offsets and the kind of a sync do not depend on the time.
_SERVER_OPTIONS = (
    "--repl-ping-replica-period 3600 --repl-timeout 7200 --repl-diskless-sync-delay 0 --shutdown-timeout 1"
    " --notify-keyspace-events EA --cluster-node-timeout 1000"
)
_SENTINEL_PACE = "SENTINEL DEBUG ping-period 300 ask-period 200 tilt-period 500"


class Deployment(ExitStack):
    """A primary with two replicas, the same with three sentinels, or a cluster of three shards.

    The nodes run from `start` until the end of the with-block.
    """

    def __init__(self, program: Program, topology: str) -> None:
        super().__init__()
        self.program = program
        self.topology = topology
        self.servers: list[RunningServer] = []
        self.stopped: set[int] = set()
        self.names: dict[str, str] = {}
        """The placeholder, such as `$port1`, for each port and for each id that a node has had."""
        self._clients: dict[tuple[int, str], RawClient] = {}
        self._observers: dict[int, RawClient] = {}
        self._received: dict[tuple[int, str], list[bytes]] = defaultdict(list)

    def is_sentinel(self, node: int) -> bool:
        """Whether the node with this number is a sentinel."""
        return self.topology == "sentinel" and node in SENTINELS

    def start(self, options: Sequence[str]) -> None:
        """Start all nodes. The servers get these command-line options. Raises ServerFailedError."""
        is_cluster = self.topology == "cluster"
        ports = free_ports(NODE_COUNTS[self.topology], with_bus=is_cluster)
        # The file must come before options such as `--redis-version`.
        command = tuple(takewhile(lambda word: not word.startswith("--"), self.program.argv))
        program = replace(self.program, argv=(*command, "server.conf", *self.program.argv[len(command) :]))
        for node, port in enumerate(ports):
            self.names[str(port)] = f"$port{node}"
            words = ["--sentinel"] if self.is_sentinel(node) else [*_SERVER_OPTIONS.split(), *options]
            with tempfile.TemporaryDirectory() as files:
                for name, text in self._files(node, ports).items():
                    Path(files, name).write_text(text)
                server = start_server(program, *words, port=port, cluster=is_cluster, files=Path(files))
            self.servers.append(self.enter_context(server))
            self.callback(server.kill)
            self._prepare(node)

    def _files(self, node: int, ports: list[int]) -> dict[str, str]:
        if self.topology == "cluster":
            # Ids decide collisions of epochs, so all deployments get the same ones.
            nodes = [NewNode("127.0.0.1", port, port + BUS_OFFSET) for port in ports]
            return {"server.conf": "", "nodes.conf": initial_nodes_confs(nodes, 3, random.Random(0))[node]}
        if self.is_sentinel(node):
            lines = [
                f"sentinel monitor main 127.0.0.1 {ports[0]} {2 if node == LEADER else 4}",
                "sentinel down-after-milliseconds main 1000",
                f"sentinel failover-timeout main {4000 if node == LEADER else 600_000}",
            ]
        else:
            lines = [f"replica-priority {node + 1}", f"replicaof 127.0.0.1 {ports[0]}" if node else ""]
        return {"server.conf": "\n".join(lines) + "\n"}

    def _prepare(self, node: int) -> None:
        if self.is_sentinel(node):
            info_ms, hello_ms = (500, 250) if node == LEADER else (2000, 1500)
            self.ask(node, f"{_SENTINEL_PACE} info-period {info_ms} publish-period {hello_ms}")

    def play(self, step: str, client: str) -> None:
        """Run the actions of a step. Requests that name no bystander use connections named `client`."""
        self._received.clear()
        for action in step.split(";"):
            number, rest = action.split(maxsplit=1)
            self._act(int(number), rest.strip(), client)

    def _act(self, node: int, action: str, client: str) -> None:
        server = self.servers[node]
        if action == "kill":
            server.kill()
            self.stopped.discard(node)
        elif action == "terminate":
            server.process.terminate()
        elif action == "start":
            self._act(node, "kill", client)
            server.launch()
            wait_until(lambda: server.process.poll() is not None or bool(self.ask(node, "PING")), server.log)
            self._prepare(node)
        elif action == "stop":
            server.pause()
            self.stopped.add(node)
        elif action == "continue":
            server.resume()
            self.stopped.discard(node)
        elif action == "linger":
            time.sleep(_LINGER_S)
        elif action.startswith("@"):
            self._send(node, *action.split(maxsplit=1), waits=False)
            # The node must have read the request before the next action. A new connection takes two turns.
            for _ in range(2):
                self.ask(node, "PING")
        else:
            self._send(node, client, action, waits=node not in self.stopped)

    def _send(self, node: int, name: str, pipeline: str, *, waits: bool) -> None:
        values = {placeholder: value for value, placeholder in self.names.items()}
        requests = re.sub(r"\$\w+", lambda match: values[match[0]], pipeline).split(", ")
        with suppress(OSError, ConnectionClosedError):
            if (node, name) not in self._clients:
                self._clients[node, name] = self.enter_context(self.servers[node].connect())
            client = self._clients[node, name]
            client.send_bytes(b"".join(encode(shlex.split(request)) for request in requests))
            for _ in requests if waits else ():
                frame = client.read(_REPLY_LIMIT_S)
                self._received[node, name].append(frame)

    def received(self) -> dict[tuple[int, str], list[bytes]]:
        """The replies and messages since the step began, by node and client."""
        for key, client in list(self._clients.items()):
            try:
                while client.has_input():
                    self._received[key].append(client.read())
            except (ConnectionClosedError, ConnectionError):
                self._received[key].append(CLOSED)
                del self._clients[key]
        return self._received

    def ask(self, node: int, *requests: str) -> list[bytes]:
        """The replies of a node, on a connection that is not part of the history. Empty if there are none."""
        # A restart or a sentinel may have closed the connection, so there is a second attempt.
        for _ in range(0 if node in self.stopped else 2):
            try:
                if node not in self._observers:
                    self._observers[node] = self.enter_context(self.servers[node].connect(timeout_s=5))
                return self._observers[node].pipeline(request.split() for request in requests)
            except (OSError, ConnectionClosedError):
                self._observers.pop(node, None)
        return []
