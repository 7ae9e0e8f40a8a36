"""Errors that are constants keep nothing of the requests that raised them."""

import gc
import weakref

import pytest

from pyredis_cluster import Server
from pyredis_cluster.protocol.errors import CommandError


class Lock:
    """An object of an application, whose finalizer might release a lock."""

    def send(self, client, lines):
        pipeline = client.pipeline(transaction=False)
        for line in lines:
            pipeline.execute_command(*line.split())
        pipeline.execute(raise_on_error=False)


@pytest.fixture(scope="module")
def server():
    with Server(modules="all") as server:
        yield server


@pytest.mark.parametrize(
    "lines",
    [
        "SET key value WHAT",
        "SET key value; LPUSH key element",
        "EVALSHA 0000000000000000000000000000000000000000 0",
        "MULTI; SET key value; INCR key; EXEC",
        "SET key value; EVAL redis.pcall('incr','key') 0",
        "XGROUP CREATE key group 0 MKSTREAM; XCLAIM key group consumer 0 1-1 JUSTID",
        "TS.CREATE key; TS.MADD key never 1",
    ],
)
def test_the_caller_is_freed_and_no_traceback_grows(server, lines):
    with server.client() as client:
        client.flushall()
        errors = [each for each in gc.get_objects() if type(each) is CommandError]
        for error in errors:
            error.__traceback__ = None  # Other tests call parsers directly.
        lock = Lock()
        reference = weakref.ref(lock)
        lock.send(client, lines.split("; "))
        del lock
        gc.collect()
        assert [error for error in errors if error.__traceback__] == []
        assert reference() is None
