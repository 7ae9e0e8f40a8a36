"""Measures the CPU time and messages of a cluster without clients: ``python -m benchmarks.idle_cluster``.

Clusters of this package are compared with clusters of real Redis servers. `pyredis-cluster up` runs all nodes
in one process; a real cluster has one process for each node.
"""

from __future__ import annotations

import contextlib
import json
import re
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import click

from benchmarks.contenders import cpu_s, real_named
from tests.support.cluster_programs import form
from tests.support.program import started, wait_until
from tests.support.servers import Program, our_program, start_server
from tests.support.wire import RawClient

SIZES = {6: (3, 1), 25: (5, 4), 50: (10, 4), 100: (20, 4)}
"""For each number of nodes, how many of them are primaries, and how many replicas each primary has."""

_QUICK_S = 10.0
_START_LIMIT_S = 300.0
_MESSAGES = re.compile(rb"cluster_stats_messages_(?:sent|received):(\d+)")

Nodes = tuple[list[int], list[int]]
"""The process ids and the ports of a running cluster."""


@dataclass(frozen=True)
class Cost:
    """What one node needs in a second on average: CPU time, and bus messages sent and received."""

    cpu_ms: float
    messages: float


@contextlib.contextmanager
def _real_cluster(program: Program, primaries: int, replicas: int) -> Iterator[Nodes]:
    with contextlib.ExitStack() as stack:
        servers = [
            stack.enter_context(start_server(program, "--repl-diskless-sync-delay", "0", cluster=True))
            for _ in range(primaries * (1 + replicas))
        ]
        form(servers[:primaries], servers[primaries:])
        yield [server.pid for server in servers], [server.port for server in servers]


@contextlib.contextmanager
def _our_cluster(program: Program, primaries: int, replicas: int, port: int | str) -> Iterator[Nodes]:
    words = ("--port", str(port), "--primaries", str(primaries), "--replicas", str(replicas))
    with (
        tempfile.TemporaryDirectory() as directory,
        started(program, "up", "--json", *words, directory=Path(directory)) as process,
    ):
        wait_until(lambda: "\n" in process.text(), _START_LIMIT_S)
        if not process.text().startswith("{"):
            raise click.ClickException(process.text())
        yield [process.process.pid], [node["port"] for node in json.loads(process.text())["nodes"]]


def _message_count(ports: list[int]) -> int:
    count = 0
    for port in ports:
        with RawClient(port) as client:
            count += sum(map(int, _MESSAGES.findall(client.call("CLUSTER", "INFO"))))
    return count


def _measure(clusters: list[Nodes], settle_s: float, seconds: float) -> list[Cost]:
    """Give the clusters `settle_s` seconds to settle, then measure the cost of each in the same `seconds`."""
    time.sleep(settle_s)
    before = [(_message_count(ports), sum(map(cpu_s, pids))) for pids, ports in clusters]
    started_s = time.perf_counter()
    time.sleep(seconds)
    took_s = time.perf_counter() - started_s
    costs = []
    for (pids, ports), (messages, before_s) in zip(clusters, before, strict=True):
        used_s, node_seconds = sum(map(cpu_s, pids)) - before_s, took_s * len(ports)
        costs.append(Cost(1000 * used_s / node_seconds, (_message_count(ports) - messages) / node_seconds))
    return costs


def six_nodes_ms(real: Program, versions: list[Program]) -> list[float]:
    """The CPU time per node and second of a real cluster, and of one of each of our `versions` beside it."""
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(_real_cluster(real, *SIZES[6]))]
        for program in versions:
            clusters.append(stack.enter_context(_our_cluster(program, *SIZES[6], "auto")))
        return [cost.cpu_ms for cost in _measure(clusters, _QUICK_S, _QUICK_S)]


@click.command()
@click.option("--baseline", default="redis-7.0", show_default=True, help="The real server.")
@click.option("--port", default=7000, show_default=True, help="The first of as many free ones.")
@click.option("--settle", default=20.0, show_default=True, help="Seconds before a measurement.")
@click.option("--seconds", default=30.0, show_default=True, help="Length of a measurement.")
@click.option("--real-nodes", default=25, show_default=True, help="The largest cluster of real servers.")
@click.option("--quick", is_flag=True, help="Six nodes, ten seconds.")
def main(baseline: str, port: int, settle: float, seconds: float, real_nodes: int, quick: bool) -> None:
    """Measure idle clusters of several sizes, and print the results as Markdown."""
    real = real_named(baseline)
    click.echo(f"| nodes | messages/s | {baseline} ms CPU/s | ours ms CPU/s |\n|---:|---:|---:|---:|")
    if quick:
        settle = seconds = _QUICK_S
    for nodes, (primaries, replicas) in SIZES.items():
        if quick and nodes > min(SIZES):
            break
        theirs = "–"
        if nodes <= real_nodes:
            with _real_cluster(real, primaries, replicas) as running:
                theirs = f"{_measure([running], settle, seconds)[0].cpu_ms:.2f}"
        with _our_cluster(our_program(), primaries, replicas, port) as running:
            [ours] = _measure([running], settle, seconds)
        click.echo(f"| {nodes} | {ours.messages:.1f} | {theirs} | {ours.cpu_ms:.2f} |")


if __name__ == "__main__":
    main()
