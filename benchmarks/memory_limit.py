"""The CPU time of writes to one large value under `maxmemory`: ``python -m benchmarks.memory_limit``.

Two servers without sockets hold the same kind of value, one with ten times as many elements. Their runs
alternate. Exits with 1 if a write to the larger value costs more than twice as much.
"""

from __future__ import annotations

import gc
import statistics
import sys
import time
from typing import NamedTuple

import click

from benchmarks.side_by_side import runs_option
from tests.support.inprocess import Harness

_ROUNDS = 1000
_MOST_RATIO = 2


class Kind(NamedTuple):
    """The requests for one kind of value, in which `#` stands for the number of an element."""

    add: list[str]
    remove: list[str]
    prepare: str = "PING"


_GROUP = "XGROUP CREATE k group 0 MKSTREAM"
_KINDS = {
    "hash": Kind(["HSET k field:# value"], ["HDEL k field:#"]),
    "set": Kind(["SADD k member:#"], ["SREM k member:#"]),
    "sorted set": Kind(["ZADD k # member:#"], ["ZREM k member:#"]),
    "list": Kind(["RPUSH k element:#"], ["LPOP k"]),
    "stream": Kind(["XADD k #-1 field value"], ["XDEL k #-1"]),
    "pending entries": Kind(
        ["XADD k MAXLEN 1 #-1 field value", "XREADGROUP GROUP group one STREAMS k >"],
        ["XACK k group #-1"],
        _GROUP,
    ),
    "consumers": Kind(["XGROUP CREATECONSUMER k group c#"], ["XGROUP DELCONSUMER k group c#"], _GROUP),
    "array": Kind(["ARSET k # element:#"], ["ARDEL k #"]),
    "JSON": Kind(["JSON.ARRAPPEND k $ #"], ["JSON.ARRPOP k $"], "JSON.SET k $ []"),
    "time series": Kind(["TS.ADD k # 1"], ["TS.DEL k # #"], "TS.CREATE k ENCODING UNCOMPRESSED"),
    "vector set": Kind(["VADD k VALUES 2 1 # element:#"], ["VREM k element:#"]),
    "suggestions": Kind(["FT.SUGADD k text:# 1"], ["FT.SUGDEL k text:#"]),
}


class Subject:
    """A server with one value, whose number of elements stays the same."""

    def __init__(self, kind: Kind, elements: int) -> None:
        self._kind = kind
        self._elements = elements
        self._oldest = 0
        self._harness = Harness(redis_version="8.8")
        self._harness.run(kind.prepare)
        for start in range(0, elements, _ROUNDS):
            numbers = range(start, min(start + _ROUNDS, elements))
            self._execute([request for number in numbers for request in _requests(kind.add, number)])
        self._harness.run("CONFIG SET maxmemory 100gb")

    def measure_us(self) -> float:
        """The CPU time per request, while new elements are added and as many are removed."""
        requests = []
        for number in range(self._oldest, self._oldest + _ROUNDS):
            requests += _requests(self._kind.add, number + self._elements)
            requests += _requests(self._kind.remove, number)
        self._oldest += _ROUNDS
        return 1e6 * self._execute(requests) / len(requests)

    def _execute(self, requests: list[list[bytes]]) -> float:
        """Returns the CPU time in seconds. Raises ClickException if a request fails."""
        client = self._harness.client
        start_s = time.process_time()
        client.session.execute(requests)
        elapsed_s = time.process_time() - start_s
        replies = client.read_all()
        errors = [reply for reply in replies if isinstance(reply, Exception)]
        if errors or len(replies) != len(requests):
            raise click.ClickException(f"{len(replies)} replies to {len(requests)} requests: {errors[:1]}")
        return elapsed_s


def _requests(templates: list[str], number: int) -> list[list[bytes]]:
    return [template.replace("#", str(number)).encode().split() for template in templates]


def _medians_us(kind: Kind, elements: int, runs: int) -> tuple[float, float]:
    small, large = Subject(kind, elements // 10), Subject(kind, elements)
    small_times_us, large_times_us = [], []
    for _ in range(runs):
        small_times_us.append(small.measure_us())
        large_times_us.append(large.measure_us())
    return statistics.median(small_times_us), statistics.median(large_times_us)


@click.command()
@click.option("--elements", default=1_000_000, show_default=True, type=click.IntRange(10 * _ROUNDS))
@click.option("--kind", "names", multiple=True, type=click.Choice(list(_KINDS)), help="Default: all.")
@runs_option
def main(elements: int, names: tuple[str, ...], runs: int) -> None:
    """Print the median CPU time of a write for each kind of value, as Markdown."""
    # A full collection would take longer than a run, and hit whichever server is running.
    gc.disable()
    click.echo(f"| µs per write | {elements // 10:,} elements | {elements:,} | ratio |\n|---|---:|---:|---:|")
    ratios = []
    for name in names or _KINDS:
        small_us, large_us = _medians_us(_KINDS[name], elements, runs)
        ratios.append(large_us / small_us)
        click.echo(f"| {name} | {small_us:.1f} | {large_us:.1f} | {ratios[-1]:.2f} |")
        gc.collect()
    sys.exit(max(ratios) > _MOST_RATIO)


if __name__ == "__main__":
    main()
