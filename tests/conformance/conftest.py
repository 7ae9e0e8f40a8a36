"""The servers of the conformance tests: one of each kind and mode for all tests of this package."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.conformance.runner import Target
from tests.support.servers import (
    Program,
    ServerFailedError,
    our_program,
    real_program,
)

Laboratory = Callable[[Program, bool], Target]


@pytest.fixture(scope="package")
def laboratory(oracle: Program, ours: Program) -> Iterator[Laboratory]:
    """A function that takes a program and whether to use cluster mode, and returns a server to test with.

    The tests of this package share these servers. They end afterwards, since idle ones use the CPU, too.
    """
    targets: dict[tuple[str, bool], Target] = {}

    def add(program: Program, cluster: bool) -> Target:
        return targets.setdefault((program.name, cluster), Target(program, cluster=cluster))

    def start(one: Target) -> None:
        with contextlib.suppress(ServerFailedError):  # the test that needs this server reports the error
            one.control("PING")

    def target(program: Program, cluster: bool) -> Target:
        if (program.name, cluster) not in targets:
            # A cluster node needs two seconds until its slots are complete, so start all nodes at once.
            fresh = [add(one, cluster) for one in (program, ours, oracle)]
            with ThreadPoolExecutor(len(fresh)) as pool:
                list(pool.map(start, {one.name: one for one in fresh}.values()))
        targets[program.name, cluster].replace_if_down()
        return targets[program.name, cluster]

    yield target
    for one in targets.values():
        one.stop()


@pytest.fixture(scope="session")
def oracle() -> Program:
    """The real server whose replies are right: Redis 7.2."""
    return real_program("7.2")


@pytest.fixture(scope="session")
def ours() -> Program:
    """The program of our server, which is compared with the real ones."""
    return our_program()
