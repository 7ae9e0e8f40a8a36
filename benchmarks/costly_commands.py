"""The server's CPU time for commands that compute much: ``python -m benchmarks.costly_commands``.

One client sends each case in pipelines of 16. Both servers get the same bytes, and their runs alternate.
"""

from __future__ import annotations

import random
import re
import statistics
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial

import click

from benchmarks.contenders import Contender, cpu_s, program_named
from benchmarks.report import machine
from benchmarks.side_by_side import baseline_option, runs_option
from tests.support.servers import OURS

Requests = list[list[str]]
Step = Callable[[int, random.Random], Requests]
"""Given a serial number and a source of random numbers, returns the requests that count as one step."""


@dataclass(frozen=True)
class Case:
    """A step, how often a run repeats it, and the state of the server before the run."""

    step: Step
    steps: int
    prepare: Callable[[], Requests] = list
    idle_clients: int = 0


def _price(chance: random.Random) -> str:
    return f"{chance.uniform(0, 100):.2f}"


def _many_digits(chance: random.Random) -> str:
    return f"{chance.uniform(-1000, 1000):.17f}"


def _with_exponent(chance: random.Random) -> str:
    return f"{chance.uniform(-10, 10):.6f}e{chance.randint(-20, 20)}"


def _increments(command: str, make_number: Callable[[random.Random], str]) -> Case:
    return Case(lambda number, chance: [[*command.format(number % 100).split(), make_number(chance)]], 3200)


def _pfadd(elements: int, steps_per_key: int, number: int, chance: random.Random) -> Requests:
    users = [f"user:{chance.randrange(10 ** chance.randint(6, 12))}" for _ in range(elements)]
    return [["PFADD", f"visitors:{number // steps_per_key}", *users]]


def _sparse(elements: int) -> Case:
    """Each key gets 1,000 elements, which the sparse encoding can hold."""
    return Case(partial(_pfadd, elements, 1000 // elements), 16_000 // elements)


def _dense(elements: int) -> Case:
    steps = 16_000 // elements
    return Case(partial(_pfadd, elements, steps), steps, lambda: _pfadd(5000, 1, 0, random.Random(0)))


def _mixed_keys() -> Requests:
    requests = []
    for number in range(2000):
        fields = [f"word:{each}" for each in range(10)]
        requests += [
            ["SET", f"page:{number}", "x" * 100, "EX", "3600"],
            ["SET", f"views:{number}", str(number)],
            ["HSET", f"session:{number}", *fields],
            ["RPUSH", f"queue:{number}", *fields],
            ["ZADD", f"board:{number}", "1", "first", "2", "second"],
        ]
    return requests


def _reports(command: str) -> dict[str, Case]:
    def step(number: int, chance: random.Random) -> Requests:
        return [command.split()]

    return {
        f"{command}, empty": Case(step, 480),
        f"{command}, 10,000 keys": Case(step, 480, _mixed_keys),
        f"{command}, 500 clients": Case(step, 480, idle_clients=500),
    }


def _after_flush(script: str) -> Case:
    return Case(lambda number, chance: [["SCRIPT", "FLUSH"], ["EVAL", script, "1", "key"]], 80)


CASES = {
    "INCRBYFLOAT, prices": _increments("INCRBYFLOAT total:{}", _price),
    "INCRBYFLOAT, 20 digits": _increments("INCRBYFLOAT total:{}", _many_digits),
    "INCRBYFLOAT, exponents": _increments("INCRBYFLOAT total:{}", _with_exponent),
    "HINCRBYFLOAT, prices": _increments("HINCRBYFLOAT totals {}", _price),
    "HINCRBYFLOAT, 20 digits": _increments("HINCRBYFLOAT totals {}", _many_digits),
    **{f"PFADD of {count}, sparse": _sparse(count) for count in (10, 100, 1000)},
    **{f"PFADD of {count}, dense": _dense(count) for count in (10, 100, 1000)},
    **_reports("INFO"),
    **_reports("MEMORY STATS"),
    "SCRIPT FLUSH and EVAL": _after_flush("return redis.call('INCR', KEYS[1])"),
    "SCRIPT FLUSH and EVAL with cjson": _after_flush("return cjson.encode({redis.call('INCR', KEYS[1])})"),
}
_PIPELINE = 16


def cpu_us(contender: Contender, case: Case) -> float:
    """Microseconds of the server's CPU for each step of a case."""
    chance = random.Random(1)
    requests = [request for number in range(case.steps + 1) for request in case.step(number, chance)]
    first_step = len(requests) // (case.steps + 1)
    server = contender.server
    with ExitStack() as stack:
        for _ in range(case.idle_clients):
            stack.enter_context(server.connect()).call("PING")
        client = stack.enter_context(server.connect(timeout_s=60))
        # The first step is not measured, because it may import a module.
        client.pipeline([["FLUSHALL"], *case.prepare(), *requests[:first_step]])
        before_s = cpu_s(server.pid)
        for start in range(first_step, len(requests), _PIPELINE):
            client.pipeline(requests[start : start + _PIPELINE])
        return (cpu_s(server.pid) - before_s) / case.steps * 1e6


@click.command()
@baseline_option
@runs_option
@click.option("--subject", default=OURS, help="Another checkout or a real server, in place of this one.")
@click.option("--match", default="", help="Run only the cases whose name contains this regular expression.")
def main(baseline: str, runs: int, subject: str, match: str) -> None:
    """Print the CPU time of each case, beside that of a real server."""
    contenders = [Contender(name, program_named(name)) for name in (baseline, subject)]
    click.echo(f"{machine()}\n\n| case | {baseline} µs | {subject} µs | ratio |\n|---|{'---:|' * 3}")
    try:
        for name, case in CASES.items():
            if re.search(match, name):
                rounds = [[cpu_us(each, case) for each in contenders] for _ in range(runs)]
                theirs, ours = map(statistics.median, zip(*rounds, strict=True))
                click.echo(f"| {name} | {theirs:.1f} | {ours:.1f} | {ours / theirs:.1f} |")
    finally:
        for each in contenders:
            each.stop()


if __name__ == "__main__":
    main()
