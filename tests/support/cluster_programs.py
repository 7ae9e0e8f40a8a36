"""Starts server programs in cluster mode, forms clusters of them and compares what they report."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import cache

import hiredis
import redis

from pyredis_cluster.protocol.slots import key_slot
from tests.support.clusters import NodeView, parse_nodes
from tests.support.nodes import started
from tests.support.servers import RunningServer

LIMIT_S = 40.0
SLOTS = 16384
PROMPT = (
    *("--cluster-node-timeout", "3000"),
    *("--repl-diskless-sync-delay", "0"),
    *("--repl-ping-replica-period", "1"),
)
"""Options for nodes that react quickly."""

QUICK_TO_FAIL = ("--cluster-node-timeout", "1000", *PROMPT[2:])
"""Options for nodes that react quickly, and also replace failed primaries soon."""

HAS_REDIS_CLI = shutil.which("redis-cli") is not None


def until(condition: Callable[[], object], limit_s: float = LIMIT_S) -> float:
    """Poll until `condition()` is true. Returns the seconds this took; fails after `limit_s`."""
    start = time.monotonic()
    while not condition():
        took_s = time.monotonic() - start
        assert took_s < limit_s, "condition not met in time"
        time.sleep(0.02)
    return time.monotonic() - start


def client(server: RunningServer) -> redis.Redis:
    return redis.Redis(port=server.port, decode_responses=True, socket_timeout=5)


def views(server: RunningServer) -> dict[str, NodeView]:
    return parse_nodes(str(text_of(server, "CLUSTER NODES")))


def text_of(server: RunningServer, command: str) -> str:
    """The text in the reply to a command. Repeats the command while the server loads its data."""
    words = command.split()
    deadline_s = time.monotonic() + LIMIT_S
    with server.connect() as raw:
        while (reply := raw.call(*words)).startswith(b"-LOADING "):
            assert time.monotonic() < deadline_s, reply
            time.sleep(0.01)
    return reply.partition(b"\r\n")[2].removesuffix(b"\r\n").decode()


def id_of(server: RunningServer) -> str:
    return text_of(server, "CLUSTER MYID").strip()


def is_ok(server: RunningServer) -> bool:
    return "cluster_state:ok" in text_of(server, "CLUSTER INFO")


def agree(servers: list[RunningServer]) -> bool:
    """Whether all servers list the same nodes, addresses, roles, epochs and slots, and none is failing."""
    seen = [views(server) for server in servers]
    return all(view == seen[0] for view in seen) and set(seen[0]) == {id_of(server) for server in servers}


def is_well(servers: list[RunningServer]) -> bool:
    """Whether all servers agree and report that the cluster is ok."""
    return agree(servers) and all(map(is_ok, servers))


@contextmanager
def running(*names: str, options: Sequence[str] = PROMPT) -> Iterator[list[RunningServer]]:
    """Start servers in cluster mode that do not know each other. Skips the test if a program is missing."""
    with started(*names, options=options, cluster=True) as nodes:
        yield [node.server for node in nodes]


def join(servers: list[RunningServer], others: Sequence[RunningServer] = ()) -> None:
    """Form a cluster in which `servers` share the slots and `others` have none, and wait until it is ok."""
    everyone = [*servers, *others]
    for n, server in enumerate(everyone):
        with server.connect() as raw:
            if n < len(servers):
                first, last = SLOTS * n // len(servers), SLOTS * (n + 1) // len(servers) - 1
                assert raw.call("CLUSTER", "ADDSLOTSRANGE", first, last) == b"+OK\r\n"
            if n:
                assert raw.call("CLUSTER", "MEET", "127.0.0.1", servers[0].port) == b"+OK\r\n"
    until(lambda: is_well(everyone))


def form(primaries: Sequence[RunningServer], replicas: Sequence[RunningServer]) -> None:
    """Form a cluster of new servers. The primaries share the slots, and get the replicas in turn.

    CLUSTER MEET introduces each node to all others, which is faster than gossip. Fails after `LIMIT_S`.
    """
    servers = [*primaries, *replicas]
    with ExitStack() as stack:
        clients = [stack.enter_context(server.connect()) for server in servers]
        # Future replicas also get an epoch each: with equal ones, many nodes take long to agree.
        for n, raw in enumerate(clients):
            assert raw.call("CLUSTER", "SET-CONFIG-EPOCH", n + 1) == b"+OK\r\n"
        for n, raw in enumerate(clients[: len(primaries)]):
            first, last = SLOTS * n // len(primaries), SLOTS * (n + 1) // len(primaries) - 1
            assert raw.call("CLUSTER", "ADDSLOTSRANGE", first, last) == b"+OK\r\n"
        for n, raw in enumerate(clients):
            for other in servers[n + 1 :]:
                assert raw.call("CLUSTER", "MEET", "127.0.0.1", other.port) == b"+OK\r\n"
        until(lambda: agree(servers))
        for n, raw in enumerate(clients[len(primaries) :]):
            primary = primaries[n % len(primaries)]
            assert raw.call("CLUSTER", "REPLICATE", id_of(primary)) == b"+OK\r\n"
    until(lambda: is_well(servers))
    until(lambda: all(map(is_in_sync, servers)))


def is_in_sync(server: RunningServer) -> bool:
    """Whether a server is a primary, or a replica that is connected to its primary."""
    text = text_of(server, "INFO replication")
    return "role:master" in text or "master_link_status:up" in text


def slots_entry(server: RunningServer, port: int) -> list[int]:
    """The ports that `server` reports in CLUSTER SLOTS for the primary at `port` and its replicas."""
    with server.connect() as raw:
        reader = hiredis.Reader()
        reader.feed(raw.call("CLUSTER", "SLOTS"))
        reply = reader.gets()
    assert isinstance(reply, list)
    for entry in reply:
        ports = [int(node[1]) for node in entry[2:]]
        if ports[0] == port:
            return ports
    return []


def redis_cli(*words: str, stdin: str | None = None, limit_s: float = 180.0) -> str:
    done = subprocess.run(
        ["redis-cli", *words], input=stdin, capture_output=True, text=True, timeout=limit_s, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@cache
def tags_by_slot() -> dict[int, str]:
    """A hash tag, with its braces, for each slot."""
    return {key_slot(b"%d" % number): f"{{{number}}}" for number in range(110_000)}
