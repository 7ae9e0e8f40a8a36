"""`up --load` and `run --load`."""

import contextlib
import json
import os
import signal
import sys

import pytest

from tests.deployment.drivers import ask
from tests.support.program import run, started, wait_until
from tests.support.servers import our_program
from tests.support.up import up_with_faults

OURS = our_program()
KEPT = ("up", "--json", "--standalone", "--port", "auto", "--dir", "kept")

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")]


@pytest.fixture(autouse=True)
def _seed(tmp_path):
    (tmp_path / "seed").write_text("MSET a 1 b 1")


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
def test_fault_reset_returns_to_the_seed(tmp_path, way):
    with up_with_faults(tmp_path, "--primaries", "2", "--load", "seed", *way) as (_, ports):
        for change in (["PING"], ["FAULT", "NODE", ports[2], "KILL"], ["PING"]):
            assert [ask(port, "DBSIZE") for port in ports] == [b"1"] * 4
            assert ask(ports[0], "GET", "b") == b"1"
            ask(ports[0], "MSET", "b", 2, "{b}new", 2)
            ask(ports[0], *change)
            ask(ports[0], "FAULT", "RESET")


@pytest.mark.short
def test_only_a_new_directory_is_filled(tmp_path):
    with kept(tmp_path, "--load", "seed") as (_, note):
        assert note == "Loaded 2 keys from seed; 0 had expired."
    (tmp_path / "seed").write_text("SET c 1")
    with kept(tmp_path, "--load", "seed") as (port, note):
        assert note == "Not loaded, as kept has the data of an earlier start: seed."
        assert ask(port, "DBSIZE") == b"2"


@pytest.mark.short
def test_a_failed_load_leaves_no_directory(tmp_path):
    (tmp_path / "bad").write_text("SET c")
    done = run(OURS, *KEPT, "--load", "seed", "--load", "bad", directory=tmp_path)
    assert done == (
        1,
        "Cannot load bad, line 1: ERR wrong number of arguments for 'set' command\n",
    )
    assert not (tmp_path / "kept").exists()


@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_an_interrupted_load_begins_again(tmp_path, name):
    (tmp_path / "large").write_text("".join(f"SET {number} 1\n" for number in range(200_000)))
    with started(OURS, *KEPT, "--load", "large", "--appendonly", "yes", directory=tmp_path) as process:
        wait_until(lambda: any(each.stat().st_size for each in tmp_path.glob("kept/*/*/append*incr.aof")), 60)
        process.signal(signal.SIGSTOP)
        assert "Another process is loading" in run(OURS, *KEPT, directory=tmp_path)[1]
        process.signal(getattr(signal, name))
        process.signal(signal.SIGCONT)
        process.wait()
    with kept(tmp_path, "--load", "seed") as (port, _):
        assert ask(port, "DBSIZE") == b"2"


def test_a_dump_in_the_directory_is_mentioned(tmp_path):
    (tmp_path / "kept").mkdir()
    (tmp_path / "kept" / "dump.rdb").touch()
    with kept(tmp_path) as (_, note):
        assert note.startswith("kept/dump.rdb is not loaded")


def test_run(tmp_path):
    code = "import os, redis; print(redis.from_url(os.environ['REDIS_URL']).dbsize())"
    done = run(
        OURS,
        "run",
        "--sentinels",
        "1",
        "--load",
        "seed",
        "--",
        sys.executable,
        "-c",
        code,
        directory=tmp_path,
    )
    assert done == (0, "Loaded 2 keys from seed; 0 had expired.\n2\n")
