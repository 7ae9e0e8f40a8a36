"""`up --load` and `run --load`."""

import contextlib
import json
import os
import signal
import subprocess
import sys

import pytest

from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE
from tests.deployment.drivers import ask
from tests.support.program import run, started, wait_until
from tests.support.servers import our_program
from tests.support.up import up_with_faults

OURS = our_program()
KEPT = ("up", "--json", "--standalone", "--port", "auto", "--dir", "kept")

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")


@pytest.fixture(autouse=True)
def _data_file(tmp_path):
    (tmp_path / "data.redis").write_text("MSET a 1 b 1")


@contextlib.contextmanager
def kept(directory, *options):
    """Yields the server's port, and what `up` says about the load. The server is killed afterwards."""
    with started(OURS, *KEPT, *options, directory=directory) as process:
        process.wait_for("\n")
        told = json.loads(process.text())
        yield told["nodes"][0]["port"], told.get("load")
        process.signal(signal.SIGKILL)
        process.wait()


@pytest.mark.parametrize("way", [(), ("--processes",)])
def test_fault_reset_returns_to_the_initial_data(tmp_path, way):
    with up_with_faults(tmp_path, "--primaries", "2", "--load", "data.redis", *way) as (_, ports):
        for change in (["PING"], ["FAULT", "NODE", ports[2], "KILL"], ["PING"]):
            assert [ask(port, "DBSIZE") for port in ports] == [b"1"] * 4
            assert ask(ports[0], "GET", "b") == b"1"
            ask(ports[0], "MSET", "b", 2, "{b}new", 2)
            ask(ports[0], *change)
            ask(ports[0], "FAULT", "RESET")


@pytest.mark.level(2)
def test_load_fills_only_a_new_directory(tmp_path):
    with kept(tmp_path, "--load", "data.redis") as (_, note):
        assert note == "Loaded 2 keys from data.redis; 0 had expired."
    (tmp_path / "data.redis").write_text("SET c 1")
    with kept(tmp_path, "--load", "data.redis") as (port, note):
        assert note == "Not loaded, as kept has the data of an earlier start: data.redis."
        assert ask(port, "DBSIZE") == b"2"


@pytest.mark.level(2)
def test_a_failed_load_leaves_no_directory(tmp_path):
    (tmp_path / "bad").write_text("SET c")
    done = run(OURS, *KEPT, "--load", "data.redis", "--load", "bad", directory=tmp_path)
    assert done == (
        1,
        "Cannot load bad, line 1: ERR wrong number of arguments for 'set' command. To skip failing"
        " commands, use `--load-skip-errors`, or in tests load_skip_errors=True.\n",
    )
    assert not (tmp_path / "kept").exists()


@pytest.mark.parametrize("way", [(), ("--processes",)])
def test_a_load_that_a_node_refuses_saves_nothing(tmp_path, way):
    (tmp_path / "rule").write_text(
        "SET c 1\nSET d 1\nTS.CREATE a\nTS.CREATE b\nTS.CREATERULE a b AGGREGATION avg 10"
    )
    shape = ("--primaries", "2", "--replicas", "0", "--modules", "timeseries", *way)
    options = ("--json", "--port", "auto", "--dir", "kept", "--load", "rule")
    code, text = run(OURS, "up", *shape, *options, directory=tmp_path)
    assert code == 1
    assert text.startswith("Cannot load the initial data: a compaction rule")
    assert not (tmp_path / "kept").exists()


@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_interrupted_load_is_undone_at_the_next_start(tmp_path, name):
    (tmp_path / "large").write_text("".join(f"SET {number} 1\n" for number in range(1000)))
    slow_aof = ("--appendonly", "yes", "--rdb-key-save-delay", "100000")
    with started(OURS, *KEPT, "--load", "large", *slow_aof, directory=tmp_path) as process:
        wait_until(lambda: any(tmp_path.glob("kept/*/*/append*.2.incr.aof")), 60)  # The rewrite has begun.
        process.signal(signal.SIGSTOP)
        assert "`up` is running in kept" in run(OURS, *KEPT, directory=tmp_path)[1]
        process.signal(getattr(signal, name))
        process.signal(signal.SIGCONT)
        process.wait()
    with kept(tmp_path, "--load", "data.redis") as (port, _):
        assert ask(port, "DBSIZE") == b"2"


def test_dump_at_the_top_of_the_directory_is_reported_as_not_loaded(tmp_path):
    (tmp_path / "kept").mkdir()
    (tmp_path / "kept" / "dump.rdb").touch()
    with kept(tmp_path) as (_, note):
        assert note.startswith("kept/dump.rdb is not loaded")


def test_run_loads_the_initial_data_before_the_command(tmp_path):
    code = "import os, redis; print(redis.from_url(os.environ['REDIS_URL']).dbsize())"
    done = run(
        OURS,
        "run",
        "--sentinels",
        "1",
        "--load",
        "data.redis",
        "--",
        sys.executable,
        "-c",
        code,
        directory=tmp_path,
    )
    assert done == (0, "Loaded 2 keys from data.redis; 0 had expired.\n2\n")


@pytest.mark.parametrize("path", ["-", "/dev/stdin", "/dev/fd/{}"])
def test_detached_server_loads_from_a_pipe_with_the_load_options(tmp_path, path):
    reading, writing = os.pipe()
    os.write(writing, b"SET a 1\nSELECT 2\nSET b 1\nINCR\n")
    os.close(writing)
    command = [sys.executable, "-m", "pyredis_cluster"]
    choices = ["--load", path.format(reading), "--load-db", "2", "--load-skip-errors", "--load-fresh-ttls"]
    options = {"cwd": tmp_path, "env": {**os.environ, HOME_VARIABLE: str(tmp_path)}, "timeout": 60}
    try:
        told = subprocess.check_output(
            [*command, "up", "--detach", "--json", "--standalone", "--port", "auto", *choices],
            stdin=subprocess.DEVNULL if "fd" in path else reading,
            pass_fds=[reading],
            **options,
        )
        assert ask(json.loads(told)["nodes"][0]["port"], "GET", "b") == b"1"
        assert "Left out 1 key in database 0. 1 command failed." in json.loads(told)["load"]
    finally:
        os.close(reading)
        subprocess.run([*command, "down"], check=True, **options)


@pytest.mark.parametrize("shape", [(), ("--standalone", "--replicas", "1"), ("--sentinels", "3")], ids=str)
def test_the_directory_of_another_up_loads_without_its_replicas(tmp_path, shape):
    first = ("up", "--json", "--port", "auto", "--dir", "first", "--load", "data.redis", *shape)
    with started(OURS, *first, directory=tmp_path) as process:
        process.wait_for("\n")
        process.signal(signal.SIGINT)
        process.wait()
    with kept(tmp_path, "--load", "first") as (port, note):
        assert note.startswith("Loaded 2 keys from first; 0 had expired. Not read, as they are replicas")
        assert ask(port, "DBSIZE") == b"2"
