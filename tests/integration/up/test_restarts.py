"""`up --dir --appendonly yes` through a failover and a restart. Uses nothing that Windows lacks."""

from __future__ import annotations

import contextlib
import json
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import redis

from pyredis_cluster.deployment.ports import PortReservation
from tests.support.ports import port_range
from tests.support.program import LIMIT_S, started, wait_until
from tests.support.servers import our_program
from tests.support.wire import ConnectionClosedError, RawClient

OURS = our_program()
LARGE = b"line\n" * 300_000
"""More than the megabyte from which files are mapped into memory."""

pytestmark = pytest.mark.parametrize("way", [(), ("--processes",)], ids=["one", "processes"])


@pytest.fixture
def port() -> Iterator[str]:
    """The first of three consecutive ports, which stay reserved while the nodes are down."""
    for _ in range(100):
        with contextlib.closing(PortReservation(3, with_bus=True, among=port_range())) as reservation:
            if reservation.ports[2] == reservation.ports[0] + 2:
                yield str(reservation.ports[0])
                return
    pytest.fail("no neighbouring free ports")


@contextlib.contextmanager
def up(directory: Path, *options: str) -> Iterator[list[dict[str, Any]]]:
    """Run `up` until the end of the with-block, which presses Ctrl-C. Yields its nodes."""
    words = ("up", "--dir", "kept", "--appendonly", "yes", "--json", *options)
    with started(OURS, *words, directory=directory) as process:
        wait_until(lambda: "}\n" in process.text() or process.process.poll() is not None, 4 * LIMIT_S)
        assert process.process.poll() is None, process.text()
        told = json.loads(process.text().partition("\n")[0])
        yield told["nodes"] + told.get("sentinels", [])
        process.signal(signal.SIGINT)
        assert process.wait() == 0, process.text()
        assert "Traceback" not in process.text()


def ports(nodes: list[dict[str, Any]], role: str) -> list[int]:
    return [node["port"] for node in nodes if node["role"] == role]


def write_and_rewrite(primary: int, replica: int) -> None:
    """Write before and after a rewrite of both AOFs."""
    with redis.Redis("127.0.0.1", primary) as client, redis.Redis("127.0.0.1", replica) as other:
        client.set("{k}before", LARGE)
        for each in (client, other):
            wait_until(lambda each=each: not each.info("persistence")["aof_rewrite_in_progress"])
            each.bgrewriteaof()
            wait_until(lambda each=each: not each.info("persistence")["aof_rewrite_in_progress"])
            assert each.info("persistence")["aof_last_bgrewrite_status"] == "ok"
        client.set("{k}after", LARGE)
        wait_until(lambda: other.dbsize() == 2)


def end_node(port: int) -> None:
    with RawClient(port) as client, pytest.raises(ConnectionClosedError):
        client.call("SHUTDOWN", "NOW")


def role(port: int) -> str:
    with redis.Redis("127.0.0.1", port) as client:
        return client.info("replication")["role"]


def holds_all(port: int) -> bool:
    with redis.Redis("127.0.0.1", port) as client:
        return client.mget("{k}before", "{k}after", "{k}last") == [LARGE, LARGE, b"1"]


def test_cluster_keeps_its_data_and_roles_across_restarts(
    tmp_path: Path, port: str, way: tuple[str, ...]
) -> None:
    with up(tmp_path, "--port", port, "--primaries", "1", *way) as nodes:
        (primary,), (replica,) = ports(nodes, "primary"), ports(nodes, "replica")
        write_and_rewrite(primary, replica)
        with RawClient(replica) as client:
            assert client.call("CLUSTER", "FAILOVER") == b"+OK\r\n"
            wait_until(lambda: (role(primary), role(replica)) == ("slave", "master"))
            assert client.call("SET", "{k}last", "1") == b"+OK\r\n"
    assert not any(b"\r" in path.read_bytes() for path in tmp_path.glob("kept/*/nodes.conf"))
    # The last write before a power failure is often incomplete.
    *_, newest = sorted(tmp_path.glob(f"kept/{replica}/appendonlydir/*.incr.aof"))
    with newest.open("ab") as file:
        file.write(b"*3\r\n$3\r\nSET")
    with up(tmp_path, "--port", port, *way) as nodes:
        assert (ports(nodes, "primary"), ports(nodes, "replica")) == ([replica], [primary])
        assert holds_all(replica)
        assert newest.read_bytes().endswith(b"\r\n")
        argv = [*OURS.argv, "status", f"127.0.0.1:{primary}"]
        status = subprocess.run(argv, capture_output=True, timeout=LIMIT_S)
        assert (status.returncode, status.stdout[:10], status.stderr) == (0, b"cluster ok", b"")


def test_sentinel_group_keeps_its_data_and_roles_across_restarts(
    tmp_path: Path, port: str, way: tuple[str, ...]
) -> None:
    with up(tmp_path, "--port", port, "--sentinels", "1", "--replicas", "1", *way) as nodes:
        (primary,), (replica,), (watcher,) = [
            ports(nodes, each) for each in ("primary", "replica", "sentinel")
        ]
        write_and_rewrite(primary, replica)
        end_node(primary)
        with redis.Redis("127.0.0.1", watcher) as sentinel:
            wait_until(lambda: sentinel.sentinel_master("mymaster")["port"] == replica, 4 * LIMIT_S)
        with RawClient(replica) as client:
            assert client.call("SET", "{k}last", "1") == b"+OK\r\n"
    with up(tmp_path, "--port", port, *way) as nodes:
        assert (ports(nodes, "primary"), ports(nodes, "replica")) == ([replica], [primary])
        assert holds_all(replica)
        assert holds_all(primary)
