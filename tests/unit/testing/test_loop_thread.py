"""The thread with an event loop for servers that were started outside of any event loop."""

from __future__ import annotations

import asyncio
import multiprocessing
import os
import signal
import socket
import sys
from typing import Any

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.deployment.shapes.clustered import ClusterDeployment
from pyredis_cluster.interpreter.threads import find_threads
from pyredis_cluster.testing.handles.blocking import BlockingNode
from pyredis_cluster.testing.loop_thread import SHARED


def is_running() -> bool:
    return bool(find_threads("pyredis-cluster"))


def test_the_event_loop_thread_stops_when_its_last_server_stops() -> None:
    with Server() as one:
        with Server() as other:
            assert other.client().ping()
        assert one.client().ping()
        assert is_running()
    assert not is_running()


def test_using_a_server_after_its_with_block_raises_runtime_error() -> None:
    with Server() as server:
        pass
    with pytest.raises(RuntimeError, match="block or its test has ended"):
        server.run("PING")


def press_ctrl_c() -> None:
    if sys.platform == "win32":  # where `os.kill` ends the process at once
        signal.raise_signal(signal.SIGINT)
    else:
        os.kill(os.getpid(), signal.SIGINT)


def test_ctrl_c_during_the_start_of_a_cluster_stops_the_event_loop_thread(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ports: list[int] = []

    async def interrupted(cluster: ClusterDeployment) -> None:
        ports.extend(node.port for node in cluster.nodes)
        press_ctrl_c()
        await asyncio.sleep(60)

    monkeypatch.setattr(ClusterDeployment, "_launch", interrupted)
    with pytest.raises(KeyboardInterrupt), Cluster():
        pass
    assert len(ports) == 6
    assert not is_running()


def test_awaiting_work_of_the_server_thread_without_an_asyncio_loop_raises_runtime_error() -> None:
    with Server() as server:
        work = SHARED.wait(asyncio.sleep(0))
        with pytest.raises(RuntimeError, match="no asyncio event loop is running"):
            work.send(None)
        assert server.client().ping()


def use_servers_in_child(server: BlockingNode, results: Any) -> None:
    """Run in a forked process: connect to the parent's server as a client, and start a new server.

    The results are put into the queue `results`.
    """
    with server.client() as client:
        client.set("from", "child")
    try:
        server.run("PING")
    except RuntimeError as error:
        results.put(str(error))
    with Server() as own:
        results.put(own.run("PING"))


@pytest.mark.skipif("fork" not in multiprocessing.get_all_start_methods(), reason="no fork here")
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")
@pytest.mark.level(2)
def test_a_forked_child_can_connect_to_the_parents_server_but_not_control_it() -> None:
    context = multiprocessing.get_context("fork")
    results = context.Queue()
    with Server() as server:
        child = context.Process(target=use_servers_in_child, args=(server, results))
        child.start()
        assert "forked" in results.get(timeout=20)
        assert results.get(timeout=20) == b"PONG"
        child.join(20)
        assert child.exitcode == 0
        with server.client() as client:
            assert client.get("from") == b"child"
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((server.host, server.port))
    results.close()
    results.join_thread()
