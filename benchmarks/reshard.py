"""Times `redis-cli --cluster` with our nodes and with real ones: ``python -m benchmarks.reshard``.

In each run, redis-cli creates a cluster of four primaries. It moves slots from three of them to the fourth,
first empty ones and then others with keys. Finally it fixes slots that were left open or have no owner.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import shutil
import subprocess
import time

import click

from benchmarks.contenders import cpu_s
from benchmarks.side_by_side import Times, baseline_option, medians, print_table, runs_option
from pyredis_cluster.protocol.slots import SLOT_COUNT, key_slot
from tests.support.cluster_programs import id_of, is_well, until
from tests.support.dataset import run_all
from tests.support.servers import Program, RunningServer, start_server

_NODES = 4
_SLOTS_PER_NODE = SLOT_COUNT // _NODES
_SLOTS = 4096
_KEYS = 100_000
_BROKEN_SLOTS = 200
_TIMEOUT_S = 600.0


@functools.cache
def _keys_in(slots: range, count: int) -> list[bytes]:
    keys = (b"key:%09d" % number for number in itertools.count())
    return list(itertools.islice((key for key in keys if key_slot(key) in slots), count))


def _run(server: RunningServer, commands: list[str]) -> list[bytes]:
    with server.connect(timeout_s=_TIMEOUT_S) as client:
        return run_all(client, [command.encode().split() for command in commands])


class _Cluster:
    """New nodes that redis-cli works on. Each method returns the times of one run of redis-cli."""

    def __init__(self, servers: list[RunningServer]) -> None:
        self._servers = servers
        self._addresses = [f"127.0.0.1:{server.port}" for server in servers]
        *self._sources, self._target = servers
        self._moved = 0
        """How many slots each source has given away, at most. They are its first ones."""

    def create(self) -> Times:
        return self._redis_cli("create", *self._addresses)

    def reshard(self, slots: int, keys: int) -> Times:
        share = slots // len(self._sources)
        for number, server in enumerate(self._sources):
            first = number * _SLOTS_PER_NODE + self._moved
            # redis-cli rounds the shares, so the last slots may stay.
            moving = range(first, first + share - 4)
            names = _keys_in(moving, (keys + number) // len(self._sources))
            _run(server, [f"SET {name.decode()} value:{place}" for place, name in enumerate(names)])
        self._moved += share + 1
        words = f"--cluster-from all --cluster-to {id_of(self._target)} --cluster-slots {slots}".split()
        times = self._redis_cli("reshard", self._addresses[0], *words)
        counts = [int(_run(server, ["DBSIZE"])[0][1:]) for server in self._servers]
        if counts != [0] * len(self._sources) + [keys]:
            raise click.ClickException(f"{self._target.name}: {keys:,} keys became {counts}")
        return times

    def fix_open(self, count: int) -> Times:
        source, target = self._sources[0], self._target
        slots = range(_SLOTS_PER_NODE - count, _SLOTS_PER_NODE)
        for server, mark in ((target, f"IMPORTING {id_of(source)}"), (source, f"MIGRATING {id_of(target)}")):
            _run(server, [f"CLUSTER SETSLOT {slot} {mark}" for slot in slots])
        return self._redis_cli("fix", self._addresses[0])

    def fix_uncovered(self, count: int) -> Times:
        for server in (self._target, *self._sources):
            _run(server, [f"CLUSTER DELSLOTSRANGE {SLOT_COUNT - count} {SLOT_COUNT - 1}"])
        return self._redis_cli("fix", self._addresses[0])

    def _redis_cli(self, *words: str) -> Times:
        before_s, started_s = self._cpu_s(), time.perf_counter()
        done = subprocess.run(
            ["redis-cli", "--cluster", *words, "--cluster-yes"],
            input="yes\n",  # `fix` asks despite the option
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_S,
            check=False,
        )
        times = time.perf_counter() - started_s, self._cpu_s() - before_s
        if done.returncode:
            raise click.ClickException(done.stdout[-1000:] + done.stderr)
        until(lambda: is_well(self._servers))
        return times

    def _cpu_s(self) -> float:
        return sum(cpu_s(server.pid) for server in self._servers)


def measure(program: Program, divisor: int = 1) -> dict[str, Times]:
    """The times of all runs of redis-cli, with the numbers of slots and keys divided by `divisor`."""
    slots, keys, broken = _SLOTS // divisor, _KEYS // divisor, _BROKEN_SLOTS // divisor
    results: dict[str, Times] = {}
    for appendonly, suffix in (("no", ""), ("yes", ", `appendonly yes`")):
        with contextlib.ExitStack() as stack:
            start = functools.partial(start_server, program, "--appendonly", appendonly, cluster=True)
            cluster = _Cluster([stack.enter_context(start()) for _ in range(_NODES)])
            results.setdefault("create", cluster.create())
            results[f"reshard {slots:,} empty slots{suffix}"] = cluster.reshard(slots, 0)
            results[f"reshard {slots:,} slots with {keys:,} keys{suffix}"] = cluster.reshard(slots, keys)
            if appendonly == "no":
                results[f"fix {broken} open slots"] = cluster.fix_open(broken)
                results[f"fix {broken} slots without owner"] = cluster.fix_uncovered(broken)
    return results


@click.command()
@baseline_option
@runs_option
@click.option("--quick", is_flag=True, help="One run, a tenth of the slots and keys.")
def main(baseline: str, runs: int, quick: bool) -> None:
    """Compare resharding with a real cluster, and print the results as Markdown."""
    if shutil.which("redis-cli") is None:
        raise click.ClickException("redis-cli is not on this machine")
    scaled = functools.partial(measure, divisor=10 if quick else 1)
    print_table(baseline, medians(baseline, 1 if quick else runs, scaled))


if __name__ == "__main__":
    main()
