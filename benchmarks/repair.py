"""Times `pyredis-cluster cluster fix` and `redis-cli --cluster fix`: ``python -m benchmarks.repair``.

Each run gets a new cluster of real servers, with slots that an interrupted move has left open. The two tools
take turns. A time covers the tool's whole process, and counts only if the repair has kept all keys.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from benchmarks.contenders import real_named
from benchmarks.side_by_side import runs_option
from tests.support.cluster_programs import form, id_of, tags_by_slot, text_of
from tests.support.dataset import run_all
from tests.support.servers import Program, RunningServer, start_server

_PRIMARIES = 3
_KEYS_PER_SLOT = 10
_TIMEOUT_S = 600.0
_OUR_TOOL = (sys.executable, "-m", "pyredis_cluster", "cluster")


@dataclass(frozen=True, slots=True)
class _Damage:
    """Each open slot has `key_count` keys, of which `moved_count` are on the target already."""

    title: str
    key_count: int
    moved_count: int


_DAMAGES = (
    _Damage("no keys", 0, 0),
    _Damage(f"{_KEYS_PER_SLOT} keys, none moved", _KEYS_PER_SLOT, 0),
    _Damage(f"{_KEYS_PER_SLOT} keys, 4 moved", _KEYS_PER_SLOT, 4),
)


def _run(server: RunningServer, commands: Sequence[Sequence[object]]) -> list[bytes]:
    with server.connect(timeout_s=_TIMEOUT_S) as client:
        replies = run_all(client, [[str(word).encode() for word in command] for command in commands])
    for reply in replies:
        if reply.startswith(b"-"):
            raise click.ClickException(f"{server.name}: {reply.decode()}")
    return replies


@contextlib.contextmanager
def _cluster(program: Program, replicas: int) -> Iterator[list[RunningServer]]:
    with contextlib.ExitStack() as stack:
        start = functools.partial(start_server, program, "--repl-diskless-sync-delay", "0", cluster=True)
        servers = [stack.enter_context(start()) for _ in range(_PRIMARIES * (1 + replicas))]
        form(servers[:_PRIMARIES], servers[_PRIMARIES:])
        yield servers


def _open_slots(source: RunningServer, target: RunningServer, slot_count: int, damage: _Damage) -> None:
    source_id, target_id = id_of(source), id_of(target)
    _run(target, [("CLUSTER", "SETSLOT", slot, "IMPORTING", source_id) for slot in range(slot_count)])
    commands: list[Sequence[object]] = []
    for slot in range(slot_count):
        keys = [f"{tags_by_slot()[slot]}{number}" for number in range(damage.key_count)]
        commands += [("SET", key, "value") for key in keys]
        commands.append(("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id))
        if moved := keys[: damage.moved_count]:
            commands.append(("MIGRATE", "127.0.0.1", target.port, "", 0, 60_000, "KEYS", *moved))
    _run(source, commands)


def _time_fix(
    tool: Sequence[str], program: Program, replicas: int, slot_count: int, damage: _Damage
) -> float:
    with _cluster(program, replicas) as servers:
        primaries = servers[:_PRIMARIES]
        _open_slots(primaries[0], primaries[1], slot_count, damage)
        command = [*tool, "fix", f"127.0.0.1:{primaries[0].port}"]
        started_s = time.perf_counter()
        done = subprocess.run(
            command, input="", capture_output=True, text=True, timeout=_TIMEOUT_S, check=False
        )
        took_s = time.perf_counter() - started_s
        key_count = sum(int(_run(server, [("DBSIZE",)])[0][1:]) for server in primaries)
        is_open = any("[" in text_of(server, "CLUSTER NODES") for server in primaries)
        if done.returncode or is_open or key_count != slot_count * damage.key_count:
            raise click.ClickException(f"{tool[0]} has failed:\n{done.stdout[-1000:]}{done.stderr}")
    return took_s


def _tool_of(program: Program) -> tuple[str, ...]:
    """The redis-cli or valkey-cli that belongs to a server."""
    server = Path(program.argv[0])
    return str(server.with_name(server.name.replace("server", "cli"))), "--cluster"


def _describe(times_s: Sequence[float]) -> str:
    return f"{statistics.median(times_s):.2f} s ({min(times_s):.2f}-{max(times_s):.2f})"


@click.command()
@click.option(
    "--server",
    "names",
    multiple=True,
    default=("redis-7.2", "redis-8.8", "valkey-9.1"),
    show_default=True,
    help="A real server. Can be repeated.",
)
@click.option("--slots", default=1000, show_default=True, type=click.IntRange(1, 5000), help="Open slots.")
@click.option("--replicas", default=1, show_default=True, type=click.IntRange(0), help="For each primary.")
@runs_option
def main(names: tuple[str, ...], slots: int, replicas: int, runs: int) -> None:
    """Compare `cluster fix` with that of redis-cli, and print the results as Markdown."""
    click.echo("| servers | in each slot | redis-cli | pyredis-cluster | ratio |\n|---|---|---:|---:|---:|")
    for name, damage in itertools.product(names, _DAMAGES):
        program = real_named(name)
        theirs: list[float] = []
        ours: list[float] = []
        order = [(_tool_of(program), theirs), (_OUR_TOOL, ours)]
        for _ in range(runs):
            for tool, times_s in order:
                times_s.append(_time_fix(tool, program, replicas, slots, damage))
            order.reverse()  # in case it is an advantage to run later
        ratio = statistics.median(ours) / statistics.median(theirs)
        click.echo(f"| {name} | {damage.title} | {_describe(theirs)} | {_describe(ours)} | {ratio:.2f} |")


if __name__ == "__main__":
    main()
