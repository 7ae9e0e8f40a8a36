"""Errors that are constants keep nothing of the requests that raised them."""

import ast
import gc
import weakref
from pathlib import Path

import pytest

import pyredis_cluster
from pyredis_cluster import Cluster, Server
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError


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


@pytest.mark.level(2)
def test_no_traceback_keeps_a_cluster_node_that_has_loaded_an_rdb_file():
    SYNTAX_ERROR.drop_frames()
    with Cluster(primaries=1, redis_version="8.8", modules="none"):
        assert SYNTAX_ERROR.__traceback__ is None


def names_command_error(node):
    return any(isinstance(each, ast.Name) and each.id == "CommandError" for each in ast.walk(node))


def keeps_frames(node):
    """Whether this code catches a CommandError, and neither raises an error nor drops the frames."""
    if isinstance(node, ast.ExceptHandler) and node.type and names_command_error(node.type):
        return not isinstance(node.body[-1], ast.Raise) and "drop_frames" not in ast.unparse(node)
    return isinstance(node, ast.withitem) and "suppress(" in ast.unparse(node) and names_command_error(node)


@pytest.mark.level(2)
def test_all_code_that_swallows_a_command_error_drops_its_frames():
    texts = {path: path.read_text("utf-8") for path in Path(pyredis_cluster.__file__).parent.rglob("*.py")}
    assert not [
        f"{path}: {ast.unparse(node)}"
        for path, text in texts.items()
        if "CommandError" in text
        for node in ast.walk(ast.parse(text))
        if keeps_frames(node)
    ]
