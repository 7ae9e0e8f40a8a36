"""Times adding a primary with 4,096 slots, and removing it: ``python -m benchmarks.scaling``. Linux only.

The CPU time is that of the servers. For `Cluster`, it includes the writer, which shares their process.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

import click
import redis

from benchmarks import scaling_client
from benchmarks.contenders import cpu_s, program_named, real_named
from benchmarks.fleet import fleet
from benchmarks.report import machine
from benchmarks.scaling_client import Times, time_it, using
from benchmarks.side_by_side import runs_option
from tests.support.cluster_programs import id_of, is_well, until
from tests.support.installed import put_tools_on_path
from tests.support.program import started
from tests.support.servers import OURS, Program, start_server

CASES = {"no keys": (0, False), "20,000 keys": (20_000, False), "20,000 keys and a writer": (20_000, True)}
_NODE_TIMEOUT_MS = 15_000
_LIMIT_S = 600


def _time_python(checkout: str, slots: int, keys: int, writes: bool) -> list[Times]:
    directory = Path(__file__).parents[1] if checkout == OURS else Path(checkout).resolve()
    words = [sys.executable, "-P", scaling_client.__file__, json.dumps([slots, keys, writes])]
    environment = {**os.environ, "PYTHONPATH": str(directory)}
    return list(json.loads(subprocess.check_output(words, env=environment, timeout=_LIMIT_S)))


def _time_fault(checkout: str, options: list[str], slots: int, keys: int, writes: bool) -> list[Times]:
    words = ("up", "--port", "auto", "--json", "--enable-fault-command", "local", *options)
    with (
        tempfile.TemporaryDirectory() as folder,
        started(program_named(checkout), *words, directory=Path(folder)) as process,
    ):
        process.wait_for("}\n")
        told = json.loads(process.text().splitlines()[-1])
        source = told["nodes"][0]["port"]
        lasting_pids = {process.process.pid, *[node["pid"] for node in told["nodes"]]}
        pids = set(lasting_pids)
        control = redis.from_url(told["control_url"], socket_timeout=_LIMIT_S)
        with control, using(source, keys, writes=writes):
            fault = partial(control.execute_command, "FAULT")
            added = []

            def scale_out() -> None:
                added.append(fault("ADD"))
                with redis.Redis(port=added[0]) as client:
                    pids.add(client.info("server")["process_id"])
                fault("MIGRATE", "SLOT", 0, slots - 1, "TO", added[0])

            def scale_in() -> None:
                fault("MIGRATE", "SLOT", 0, slots - 1, "TO", source)

            def read_cpu_s() -> float:
                return sum(map(cpu_s, pids))

            scaled_out, moved_back = time_it(scale_out, read_cpu_s), time_it(scale_in, read_cpu_s)
            pids.intersection_update(lasting_pids)  # The added process is about to end.
            removed = time_it(lambda: fault("NODE", added[0], "REMOVE"), read_cpu_s)
            return [scaled_out, (moved_back[0] + removed[0], moved_back[1] + removed[1])]


def _time_redis_cli(program: Program, slots: int, keys: int, writes: bool) -> list[Times]:
    """The added server is started beforehand, and stays running."""
    with fleet(program, _NODE_TIMEOUT_MS) as cluster, start_server(program, cluster=True) as added:
        source, servers = cluster.servers[0], [*cluster.servers, added]
        address = f"127.0.0.1:{source.port}"

        def run(*words: object) -> None:
            argv = ["redis-cli", "--cluster", *map(str, words), "--cluster-yes"]
            subprocess.run(argv, capture_output=True, check=True, timeout=_LIMIT_S)

        def reshard(giver: str, taker: str) -> None:
            run("reshard", address, "--cluster-from", giver, "--cluster-to", taker, "--cluster-slots", slots)

        def scale_out() -> None:
            run("add-node", f"127.0.0.1:{added.port}", address)
            until(lambda: is_well(servers))
            reshard(id_of(source), id_of(added))
            until(lambda: is_well(servers))

        def scale_in() -> None:
            reshard(id_of(added), id_of(source))
            run("del-node", address, id_of(added))

        with using(source.port, keys, writes=writes):
            return [
                time_it(step, lambda: sum(cpu_s(each.pid) for each in servers))
                for step in (scale_out, scale_in)
            ]


def _format(times: Iterable[Times]) -> str:
    elapsed_s, used_s = map(statistics.median, zip(*times, strict=True))
    return f"{elapsed_s:.1f} ({used_s:.2f})"


@click.command()
@click.option("--baseline", default="redis-7.2", show_default=True, help="The real server.")
@click.option("--checkout", help="The directory of another checkout to compare with.")
@click.option("--slots", default=4096, show_default=True, type=click.IntRange(1, 5000))
@runs_option
def main(baseline: str, checkout: str | None, slots: int, runs: int) -> None:
    """Print the medians as Markdown."""
    put_tools_on_path()
    real = real_named(baseline)
    ways: dict[str, Callable[[int, int, bool], list[Times]]] = {
        f"redis-cli, Redis {real.version}": partial(_time_redis_cli, real)
    }
    for name in [checkout, OURS] if checkout else [OURS]:
        ways[f"`move_slots`, {name}"] = partial(_time_python, name)
        ways[f"FAULT, {name}"] = partial(_time_fault, name, [])
        ways[f"FAULT with `--processes`, {name}"] = partial(_time_fault, name, ["--processes"])
    click.echo(f"{machine()}; seconds (and CPU seconds)\n\n| | | out | in |\n|---|---|---:|---:|")
    for case, (keys, writes) in CASES.items():
        results: dict[str, list[list[Times]]] = defaultdict(list)
        for _ in range(runs):
            for way, measure in ways.items():
                results[way].append(measure(slots, keys, writes))
        for way, rounds in results.items():
            scaled_out, scaled_in = map(_format, zip(*rounds, strict=True))
            click.echo(f"| {case} | {way} | {scaled_out} | {scaled_in} |")


if __name__ == "__main__":
    main()
