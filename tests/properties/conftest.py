"""The servers that all random tests of a session share, and the number of examples for each test."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

from tests.properties.commands import Servers
from tests.support.servers import (
    our_program,
    real_program,
    start_server,
)

_COMMON = {"deadline": None, "suppress_health_check": [HealthCheck.too_slow]}
settings.register_profile("default", max_examples=60, derandomize=True, **_COMMON)  # type: ignore[arg-type]
settings.register_profile("deep", max_examples=5000, **_COMMON)  # type: ignore[arg-type]
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "default"))


# Low thresholds, so that even small random values change their encoding.
_TIGHT = (
    *("hash-max-listpack-entries", 4, "hash-max-listpack-value", 5, "list-max-listpack-size", 3),
    *("set-max-intset-entries", 3, "set-max-listpack-entries", 4, "set-max-listpack-value", 5),
    *("zset-max-listpack-entries", 4, "zset-max-listpack-value", 5),
    *("stream-node-max-entries", 3, "stream-node-max-bytes", 70),
)
_USUAL = (
    *("hash-max-listpack-entries", 128, "hash-max-listpack-value", 64, "list-max-listpack-size", -2),
    *("set-max-intset-entries", 512, "set-max-listpack-entries", 128, "set-max-listpack-value", 64),
    *("zset-max-listpack-entries", 128, "zset-max-listpack-value", 64),
    *("stream-node-max-entries", 100, "stream-node-max-bytes", 4096),
)


@pytest.fixture(scope="session")
def started() -> Iterator[Servers]:
    """Start pyredis-cluster and Redis 7.2."""
    programs = our_program(), real_program("7.2")
    with contextlib.ExitStack() as stack:
        running = [
            stack.enter_context(start_server(program, "--lua-enable-deprecated-api", "yes"))
            for program in programs
        ]
        yield Servers(*(stack.enter_context(server.connect()) for server in running))


@pytest.fixture(
    scope="session",
    params=[pytest.param(_USUAL, marks=pytest.mark.level(3)), _TIGHT],
    ids=["usual thresholds", "tight thresholds"],
)
def servers(request: pytest.FixtureRequest, started: Servers) -> Servers:
    """The servers, with default or low limits for compact encodings. Each test runs with both settings."""
    thresholds = request.param
    for client in (started.ours, started.real):
        for name, value in zip(thresholds[::2], thresholds[1::2], strict=True):
            assert client.call("CONFIG", "SET", name, value) == b"+OK\r\n"
    return started
