"""A primary that was replaced while it was stopped acknowledges the writes that waited, and loses them."""

from __future__ import annotations

import signal
from contextlib import ExitStack

import pytest

from tests.support.cluster_programs import (
    QUICK_TO_FAIL,
    form,
    id_of,
    is_in_sync,
    is_well,
    running,
    until,
    views,
)
from tests.support.servers import OURS, REDIS_7_0

# A write to the last of three primaries, which owns the slot of "foo". The test pauses this primary.
REQUEST = ("SET", "foo", "bar")

pytestmark = pytest.mark.skipif(not hasattr(signal, "SIGSTOP"), reason="no process can be stopped")


@pytest.mark.parametrize("name", [OURS, pytest.param(REDIS_7_0, marks=pytest.mark.real_server)])
@pytest.mark.real_timing
def test_writes_that_waited_are_acknowledged_and_lost(name: str) -> None:
    with running(*[name] * 6, options=QUICK_TO_FAIL) as servers, ExitStack() as stack:
        form(servers[:3], servers[3:])
        primary, replica, witness = servers[2], servers[5], servers[0]
        waiting = [stack.enter_context(primary.connect()) for _ in range(5)]
        assert all(client.call("PING") == b"+PONG\r\n" for client in waiting)
        primary.pause()
        try:
            until(lambda: "master" in views(witness)[id_of(replica)].flags)
            for client in waiting:
                client.send(*REQUEST)
        finally:
            primary.resume()
        assert [client.read() for client in waiting] == [b"+OK\r\n"] * 5
        until(lambda: is_well(servers) and is_in_sync(primary))
        assert stack.enter_context(replica.connect()).call("GET", "foo") == b"$-1\r\n"
