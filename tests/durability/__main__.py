"""Usage: python -m tests.durability [--sample N] [--jobs N] [SHAPE[/PERSISTENCE] | start[/KIND]]...

Prints the number of injection points of each setup, and each point after which a saved write is lost,
`--load` of the directory differs from its restart, or `cluster fix` fails. Needs Linux.
"""

import argparse
import contextlib
import multiprocessing
import random
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import cache
from pathlib import Path

from pyredis_cluster.deployment.ports import PortReservation
from tests.durability.file_operations import Fault
from tests.durability.forked_up import import_program
from tests.durability.scenario import SHAPES, Scenario, Setup
from tests.durability.starts import START, STARTS
from tests.support.ports import port_range
from tests.support.seed import SEED

_PORTS_PER_JOB = 4
_NEVER = sys.maxsize
_SETUPS = [
    *(Setup(shape, persistence) for shape in SHAPES for persistence in ("rdb", "aof")),
    Setup("standalone", "aof-off"),
    Setup("standalone", "aof-on-again"),
    *(Setup(START, kind) for kind in STARTS),
]


@cache
def _reserve_ports():
    """Reserve consecutive ports for the life of this process."""
    for _ in range(1000):
        first = random.SystemRandom().choice(port_range()[:-_PORTS_PER_JOB])
        ports = range(first, first + _PORTS_PER_JOB)
        with contextlib.suppress(RuntimeError):
            return PortReservation(_PORTS_PER_JOB, with_bus=True, among=ports, in_order=True)
    raise RuntimeError("no consecutive ports are free")


@cache
def _prepare(setup, root):
    """Prepare a directory, once in each process: it remembers its ports."""
    port, folder = _reserve_ports().ports[0], Path(tempfile.mkdtemp(dir=root)).resolve()
    if setup.shape == START:
        return STARTS[setup.persistence](port, folder)
    return Scenario(setup, port, folder)


def _list_faults(setup):
    return [Fault.FULL, Fault.KILL] if setup.shape == START else list(Fault)


def _try_point(setup, fault, number, root):
    operations, problem = _prepare(setup, root).run(fault, number)
    return operations.count, operations.description, problem


def _check(setups, sample, pool, root):
    """Try the injection points of these setups. Returns the number of problems."""
    counting = {
        (setup, fault): pool.submit(_try_point, setup, fault, _NEVER, root)
        for setup in setups
        for fault in _list_faults(setup)
    }
    trials = {(*key, _NEVER): trial for key, trial in counting.items()}
    for (setup, fault), trial in counting.items():
        numbers = range(1, trial.result()[0] + 1)
        assert numbers, f"{setup} has no file operations"
        if sample:
            numbers = random.Random(f"{SEED} {setup} {fault}").sample(numbers, min(sample, len(numbers)))
        for number in numbers:
            trials[setup, fault, number] = pool.submit(_try_point, setup, fault, number, root)
    hits, problems = Counter(), Counter()
    for (setup, fault, number), trial in trials.items():
        _, description, problem = trial.result()
        hits[setup, fault] += bool(description)
        if problem:
            problems[setup] += 1
            where = f"{fault} at operation {number} ({description})" if description else "no fault"
            print(f"FAILED {setup}, {where}: {problem}", flush=True)
    for setup in setups:
        counts = ", ".join(f"{hits[setup, fault]} {fault}" for fault in _list_faults(setup))
        print(f"{setup}: {counts}; {problems[setup]} failed")
    return problems.total()


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("setups", nargs="*")
    parser.add_argument("--sample", type=int, default=0, help="try only N points of each setup and fault")
    parser.add_argument("--jobs", type=int, default=12, help="most of their time is spent waiting")
    options = parser.parse_args()
    setups = [each for each in _SETUPS if not options.setups or {each.shape, str(each)} & set(options.setups)]
    if not setups:
        parser.error(f"the setups are {', '.join(map(str, _SETUPS))}")
    import_program()
    with (
        tempfile.TemporaryDirectory() as root,
        ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork")) as pool,
    ):
        return int(_check(setups, options.sample, pool, root) > 0)


if __name__ == "__main__":
    sys.exit(main())
