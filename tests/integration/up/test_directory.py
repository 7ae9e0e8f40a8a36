"""`pyredis-cluster up --dir` restores data, passwords and roles, whatever the options of each start are."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import socket
import sys
from pathlib import Path

import pytest

from tests.support.ports import free_port, release_port
from tests.support.program import connect, run, started, wait_until
from tests.support.servers import our_program
from tests.support.wire import RawClient

OURS = our_program()
ONE_NODE = ("--primaries", "1", "--replicas", "0")

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")


@pytest.fixture
def port():
    port = free_port(with_bus=True)
    yield port
    release_port(port)


@contextlib.contextmanager
def up(directory, *options):
    with started(OURS, "up", "--json", "--dir", "kept", *options, directory=directory) as process:
        process.wait_for("\n")
        process.told = json.loads(process.text())
        yield process


def end(process, number=signal.SIGINT):
    process.signal(number)
    return process.wait()


def test_data_survives_when_the_aof_is_turned_on(tmp_path: Path, port: int) -> None:
    with up(tmp_path, "--port", str(port), *ONE_NODE) as process:
        with RawClient(port) as client:
            client.call("SET", "k", "v")
        assert end(process) == 0
    for options in (("--appendonly", "yes"), ("--processes",)):
        with up(tmp_path, *options) as process, RawClient(port) as client:
            assert client.call("CONFIG", "GET", "appendonly").endswith(b"$3\r\nyes\r\n")
            assert client.call("GET", "k") == b"$1\r\nv\r\n"
            end(process, signal.SIGKILL)


def test_options_are_remembered_and_passwords_apply(tmp_path: Path, port: int) -> None:
    with up(
        tmp_path, "--port", str(port), *ONE_NODE, "--requirepass", "s:1", "--maxmemory", "9mb"
    ) as process:
        assert process.told["url"] == f"redis://:s%3A1@127.0.0.1:{port}"
        assert process.told["password"] == "s:1"
        end(process, signal.SIGKILL)
    assert (tmp_path / "kept" / "cluster.json").stat().st_mode & 0o777 == 0o600
    with up(tmp_path, "--maxmemory", "8mb") as process, RawClient(port) as client:
        assert client.call("PING").startswith(b"-NOAUTH")
        code, output = run(OURS, "up", "--dir", "kept", directory=tmp_path)
        assert (code, output) == (1, "`up` is running in kept. Stop it first, with Ctrl-C.\n")
        assert client.call("AUTH", "s:1") == b"+OK\r\n"
        assert b"\r\n8388608\r\n" in client.call("CONFIG", "GET", "maxmemory")
        end(process)
    with socket.create_server(("127.0.0.1", port)):
        assert "must use the same ports as before" in run(OURS, "up", "--dir", "kept", directory=tmp_path)[1]
    code, output = run(OURS, "up", "--dir", "kept", "--dbfilename", "other.rdb", directory=tmp_path)
    assert code == 1
    assert output.startswith("The data in --dir was saved with `dbfilename dump.rdb`. The nodes would not")
    code, output = run(OURS, "up", "--dir", "kept", "--bind", "127.0.0.3", directory=tmp_path)
    assert code == 1
    assert output.startswith(
        "The nodes in the directory connect to each other at 127.0.0.1. Add that address to --bind"
    )


@pytest.mark.parametrize("processes", [(), ("--processes",)])
def test_a_group_gets_a_new_password_after_a_failover(tmp_path: Path, processes: tuple[str, ...]) -> None:
    options = ("--sentinels", "1", "--replicas", "1", "--port", "auto", "--requirepass", "one")
    with up(tmp_path, *options, "--loglevel", "debug", "--redis-version", "6.2", *processes) as process:
        first, second = [node["port"] for node in process.told["nodes"]]
        sentinel = process.told["sentinels"][0]["port"]
        with RawClient(sentinel) as client:
            assert b"redis_version:6.2.14" in client.call("INFO", "server")
            assert client.call("SENTINEL", "FAILOVER", "mymaster") == b"+OK\r\n"
            # Wait only until the sentinel names the new primary. The former primary may not be a replica yet,
            # but it must be one after the restart.
            wait_until(
                lambda: b"%d" % second in client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            )
        with RawClient(second) as primary:
            primary.call("AUTH", "one")
            assert primary.call("SET", "k", "v") == b"+OK\r\n"
        assert end(process) == 0
    # Lines with this mark only exist at log level debug.
    assert " . " in (tmp_path / "kept" / str(sentinel) / "server.log").read_text()
    with up(tmp_path, "--requirepass", "two", *processes) as process:
        assert process.told["url"] == f"redis://:two@127.0.0.1:{second}"
        with RawClient(first) as replica:
            assert replica.call("AUTH", "two") == b"+OK\r\n"
            assert b"role:slave" in replica.call("INFO", "replication")
            assert replica.call("GET", "k") == b"$1\r\nv\r\n"


@pytest.mark.parametrize("processes", [(), ("--processes",)])
def test_a_second_signal_ends_nodes_that_cannot_save(
    tmp_path: Path, port: int, processes: tuple[str, ...]
) -> None:
    with up(tmp_path, "--port", str(port), *ONE_NODE, *processes) as process:
        with RawClient(port) as client:
            client.call("SET", "k", "v")
            shutil.rmtree(tmp_path / "kept")
            process.signal(signal.SIGINT)
            process.wait_for("cannot save its data, so it keeps running.")
            process.wait_for("No such file or directory")
            assert client.call("GET", "k") == b"$1\r\nv\r\n"
        assert end(process, signal.SIGTERM) == 1
        assert "has stopped: unsaved data is lost" in process.text()


@pytest.mark.parametrize(
    ("processes", "number"), [((), signal.SIGINT), ((), signal.SIGTERM), (("--processes",), signal.SIGINT)]
)
def test_a_second_signal_saves_once_the_cause_is_removed(tmp_path, port, processes, number):
    snapshot = tmp_path / "kept" / str(port) / "dump.rdb"
    with up(tmp_path, "--port", str(port), "--standalone", *processes) as process, RawClient(port) as client:
        client.call("SET", "k", "precious")
        snapshot.mkdir()
        process.signal(signal.SIGINT)
        process.wait_for("press Ctrl-C again")
        snapshot.rmdir()
        process.signal_again(number)
        assert process.wait() == 0
    assert b"precious" in snapshot.read_bytes()


def test_a_forced_stop_that_cannot_save_exits_with_1(tmp_path, port):
    with up(tmp_path, "--port", str(port), "--standalone", "--shutdown-on-sigterm", "force") as process:
        (tmp_path / "kept" / str(port) / "dump.rdb").mkdir()
        assert end(process, signal.SIGTERM) == 1
        assert "has stopped: unsaved data is lost" in process.text()


@pytest.mark.skipif(sys.platform != "linux", reason="needs prlimit")
def test_a_node_keeps_running_while_its_aof_lacks_a_write(tmp_path, port):
    import resource

    with up(tmp_path, "--port", str(port), "--standalone", "--appendonly", "yes") as process:
        pid = process.told["nodes"][0]["pid"]
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (100_000, limits[1]))
        with RawClient(port) as client:
            assert client.call("SET", "k", "v" * 200_000) == b"+OK\r\n"
        process.signal(signal.SIGTERM)
        process.wait_for("so it keeps running.\n  Error writing to the AOF file")
        resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
        assert end(process, signal.SIGTERM) == 0
    with up(tmp_path), RawClient(port) as client:
        assert client.call("STRLEN", "k") == b":200000\r\n"


@pytest.fixture
def heeded_hangup():
    """Let SIGHUP end the processes that a test starts, even if the tests run under nohup."""
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield
    signal.signal(signal.SIGHUP, before)


@pytest.mark.usefixtures("heeded_hangup")
def test_sighup_saves_the_data_and_stops_the_nodes(tmp_path: Path, port: int) -> None:
    with up(tmp_path, "--port", str(port), *ONE_NODE) as process:
        with RawClient(port) as client:
            client.call("SET", "k", "v")
        assert end(process, signal.SIGHUP) == 0
    with up(tmp_path, "--shutdown-on-sigterm", "nosave") as process:
        with RawClient(port) as client:
            assert client.call("GET", "k") == b"$1\r\nv\r\n"
            client.call("SET", "k", "unsaved")
        assert end(process, signal.SIGTERM) == 0
    with up(tmp_path), connect(port) as client:
        assert client.call("GET", "k") == b"$1\r\nv\r\n"


def test_unwritable_directory_is_reported_with_exit_code_1(tmp_path: Path, port: int) -> None:
    home = tmp_path / "kept" / str(port)
    home.parent.mkdir()
    home.touch()
    code, output = run(OURS, "up", "--dir", "kept", "--port", str(port), *ONE_NODE, directory=tmp_path)
    assert (code, output) == (1, f"{home}: File exists\n")


def test_the_node_that_cannot_start_is_named_with_its_reason(tmp_path: Path, port: int) -> None:
    with up(tmp_path, "--port", str(port), *ONE_NODE) as process:
        end(process)
    (tmp_path / "kept" / str(port) / "dump.rdb").write_bytes(b"REDIS0011 and no more")
    for processes in ((), ("--processes",)):
        code, output = run(OURS, "up", "--dir", "kept", *processes, directory=tmp_path)
        assert code == 1
        assert output.startswith(f"Node 127.0.0.1:{port} cannot be started.\n  ")
        assert "Unexpected EOF reading RDB file" in output
