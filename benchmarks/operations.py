"""Times a failover, a rolling restart and an upgrade of six nodes: ``python -m benchmarks.operations``.

A `Cluster` with default options and a real cluster take turns. `--checkout DIR` also times the failover with
the package in that directory.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import click
from redis import RedisCluster

from benchmarks.contenders import real_named
from benchmarks.fleet import SHARDS, fleet
from benchmarks.report import machine, seconds_row
from pyredis_cluster import Cluster
from tests.support.servers import OURS, Program

_NODE_TIMEOUT_MS = 15_000
"""The default of both Redis and `Cluster`."""
_DATA = {f"key:{number}": b"value" for number in range(1000)}

# A separate program, so that it can import any release of the package.
_FAILOVER = """
import time
from pyredis_cluster import Cluster

with Cluster() as cluster:
    start_s = time.perf_counter()
    cluster.fail_over(cluster.replicas[0])
    cluster.wait_ready()
    print(time.perf_counter() - start_s)
"""


def _failover_s(checkout: Path) -> float:
    """Seconds for `fail_over` and `wait_ready` on a new cluster. Raises SubprocessError."""
    environment = {**os.environ, "PYTHONPATH": str(checkout.resolve())}
    argv = [sys.executable, "-c", _FAILOVER]
    return float(subprocess.check_output(argv, cwd=checkout, env=environment, timeout=180))


def _rolling_restart_s(port: int, restart_shard: Callable[[int], None]) -> float:
    """Fill the cluster at `port`, and time the restart of all shards. Raises AssertionError for lost keys."""
    with RedisCluster("127.0.0.1", port) as client:
        client.mset_nonatomic(_DATA)
    start_s = time.perf_counter()
    for shard in range(SHARDS):
        restart_shard(shard)
    elapsed_s = time.perf_counter() - start_s
    with RedisCluster("127.0.0.1", port) as client:
        assert client.mget_nonatomic(list(_DATA)) == list(_DATA.values())
    return elapsed_s


def _our_restart_s(redis_version: str | None = None, valkey_version: str | None = None) -> float:
    with Cluster() as cluster:

        def restart_shard(shard: int) -> None:
            primary, replica = cluster.nodes[shard::SHARDS]
            replica.restart(redis_version=redis_version, valkey_version=valkey_version)
            cluster.wait_ready()
            cluster.fail_over(replica)
            cluster.wait_ready()
            primary.restart(redis_version=redis_version, valkey_version=valkey_version)
            cluster.wait_ready()

        return _rolling_restart_s(cluster.nodes[0].port, restart_shard)


def _real_restart_s(program: Program) -> float:
    with fleet(program, _NODE_TIMEOUT_MS) as cluster:

        def restart_shard(shard: int) -> None:
            primary, replica = cluster.pairs[shard]
            cluster.restart(replica)
            cluster.fail_over(shard)
            cluster.restart(primary)

        return _rolling_restart_s(cluster.servers[0].port, restart_shard)


def _real_failover_s(program: Program) -> float:
    with fleet(program, _NODE_TIMEOUT_MS) as cluster:
        start_s = time.perf_counter()
        cluster.fail_over(0)
        return time.perf_counter() - start_s


@click.command()
@click.option("--baseline", default="redis-7.2", show_default=True, help="The real server.")
@click.option(
    "--checkout",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Also compare the failover with that of this checkout.",
)
@click.option("--runs", default=5, show_default=True, type=click.IntRange(1), help="Medians count.")
def main(baseline: str, checkout: Path | None, runs: int) -> None:
    """Compare planned operations with those of a real cluster, and print the results as Markdown."""
    real = real_named(baseline)
    if checkout is not None and not (checkout / "pyredis_cluster").is_dir():
        raise click.ClickException(f"{checkout} is not a checkout of this project")

    def compare(head: list[str], theirs: Callable[[], float], ours: Callable[[], float]) -> None:
        rounds = [(theirs(), ours()) for _ in range(runs)]
        click.echo(seconds_row(head, list(zip(*rounds, strict=True))))

    def our_failover_s() -> float:
        return _failover_s(Path(__file__).parents[1])

    click.echo(f"{machine()}, {baseline} is {real.version}; seconds, medians (and ranges)\n")
    click.echo(f"| | compared with | theirs | {OURS} | ratio |\n|---|---|---:|---:|---:|")
    if checkout is not None:
        compare(["planned failover", str(checkout)], lambda: _failover_s(checkout), our_failover_s)
    compare(["planned failover", baseline], lambda: _real_failover_s(real), our_failover_s)
    compare(["rolling restart", baseline], lambda: _real_restart_s(real), _our_restart_s)
    upgrades = {
        "Redis 8.6": partial(_our_restart_s, redis_version="8.6"),
        "Valkey 9.1": partial(_our_restart_s, valkey_version="9.1"),
    }
    for target, upgrade_s in upgrades.items():
        upgrade_s()  # This imports the modules of the new version.
        compare([f"rolling upgrade to {target}", "our rolling restart"], _our_restart_s, upgrade_s)


if __name__ == "__main__":
    main()
