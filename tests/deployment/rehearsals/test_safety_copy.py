"""What the safety copy has, when it is made, and what happens if it fails."""

import errno
import os
import shutil
import stat
import sys
from pathlib import Path

import pytest

from pyredis_cluster import Server, StartError
from tests.deployment.drivers import RefusedError, ask
from tests.support.detached import DetachedUp
from tests.support.program import wait_until

CHANGE = {"config": {"hz": 20}}
SLOW_SAVES = ("CONFIG", "SET", "rdb-key-save-delay", 60_000_000)
HOSTINGS = pytest.mark.parametrize("hosting", [[], ["--processes"]], ids=["local", "processes"])


def serve(folder, **directives):
    return Server(config={"dir": str(folder), "save": "3600 1", **directives})


def list_copies(folder):
    return sorted((folder / "safety-copies").glob("[!.]*"))


def list_files(folder):
    return {path.relative_to(folder).as_posix() for path in folder.rglob("[!.]*") if path.is_file()}


def load_keys(path):
    with Server(load=path) as server:
        return {key.decode() for key in server.run("KEYS", "*")}


@pytest.fixture
def start_up(tmp_path):
    nodes = DetachedUp(tmp_path)

    def start(*options):
        nodes.up("--port", "auto", *options)
        return nodes

    yield start
    nodes.attempt("down")


def test_copy_has_unsaved_keys_but_no_other_file_of_the_project(tmp_path):
    for name in ("README.md", "other.rdb", "redis.conf"):
        (tmp_path / name).touch()
    with serve(tmp_path) as server:
        server.run("SET", "unsaved", 1)
        server.restart(**CHANGE)
        (event,) = [event for event in server.events if event.kind == "safety_copy"]
    copy = Path(event.fields["path"])
    assert list_files(copy) == {"dump.rdb"}
    assert load_keys(copy) == {"unsaved"}
    assert (copy.parent / ".gitignore").read_text() == "*\n"


def test_no_copy_is_made_without_a_version_or_directive_or_without_files(tmp_path):
    with serve(tmp_path, save="") as server:
        server.restart(**CHANGE)
        server.run("SAVE")
        server.restart()
        server.restart(port=0)
    assert os.listdir(tmp_path) == ["dump.rdb"]


@pytest.mark.parametrize(
    ("appendonly", "command"),
    [("no", "BGSAVE"), ("yes", "BGREWRITEAOF"), ("no", "CONFIG SET appendonly yes")],
)
def test_copy_is_whole_during_a_background_job(tmp_path, appendonly, command):
    with serve(tmp_path, appendonly=appendonly, **{"enable-fault-command": True}) as server:
        server.run("MSET", "a", 1, "b", 1)
        server.run(*SLOW_SAVES)
        server.run(*command.split())
        server.run("SET", "c", 1)
        # Unlike `restart`, this kills the server, which so does not wait for a slow save.
        ask(server.port, "FAULT", "NODE", server.port, "RESTART", "CONFIG", "hz", 20)
    (copy,) = list_copies(tmp_path)
    assert load_keys(copy) == {"a", "b", "c"}
    assert not [name for name in list_files(copy) if "temp" in name]


@pytest.mark.parametrize("has_old_aof", [False, True])
def test_restart_with_an_aof_is_refused_during_the_first_rewrite(tmp_path, has_old_aof):
    with serve(tmp_path, appendonly=has_old_aof) as server:
        server.run("CONFIG", "SET", "appendonly", "no")
        server.run("MSET", "a", 1, "b", 1)
        server.run(*SLOW_SAVES)
        server.run("CONFIG", "SET", "appendonly", "yes")
        with pytest.raises(ValueError, match="wait until its rewrite has ended"):
            server.restart(config={"appendonly": "yes"})
        assert server.run("DBSIZE") == 2
        server.kill()  # The save at the end of the block would be slow, too.


def test_later_changes_and_runs_leave_the_first_copy_alone(tmp_path):
    with serve(tmp_path) as server:
        server.run("SET", "precious", 1)
        server.restart(**CHANGE)
        server.run("FLUSHALL")
        server.restart(redis_version="7.4")
    (first,) = list_copies(tmp_path)
    with serve(tmp_path) as server:
        server.restart(**CHANGE)
    assert len(list_copies(tmp_path)) == 2
    assert load_keys(first) == {"precious"}


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_runs_with_the_same_data_share_a_copy_until_it_is_changed(tmp_path, appendonly):
    def rehearse():
        with serve(tmp_path, appendonly=appendonly) as server:
            server.run("SET", "key", 1)
            server.restart(**CHANGE)

    rehearse()
    rehearse()
    (copy,) = list_copies(tmp_path)
    (copy / "dump.rdb").write_bytes(b"")
    rehearse()
    assert len(list_copies(tmp_path)) == 2


def test_next_change_replaces_a_copy_that_was_removed(tmp_path):
    with serve(tmp_path) as server:
        server.restart(**CHANGE)
        shutil.rmtree(tmp_path / "safety-copies")
        server.run("SET", "later", 1)
        server.restart(**CHANGE)
    assert [load_keys(copy) for copy in list_copies(tmp_path)] == [{"later"}]


def test_file_that_a_new_directive_names_is_copied(tmp_path):
    with serve(tmp_path, dbfilename="other.rdb") as server:
        server.run("SET", "other", 1)
        server.run("SAVE")
    with serve(tmp_path) as server:
        server.restart(**CHANGE)
        server.restart(config={"dbfilename": "other.rdb"})
        server.run("FLUSHALL")
    (copied,) = (tmp_path / "safety-copies").glob("*/other.rdb")
    assert load_keys(copied) == {"other"}


def test_full_disk_refuses_the_change_and_leaves_no_half_copy(tmp_path, monkeypatch):
    def fail(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    with serve(tmp_path, appendonly="yes") as server:
        server.run("SET", "key", 1)
        monkeypatch.setattr(shutil, "copyfileobj", fail)
        with pytest.raises(RuntimeError, match=r"no safety copy .*No space left"):
            server.restart(**CHANGE)
        assert "stopped" not in [event.kind for event in server.events]
    assert not (tmp_path / "safety-copies").exists()


def test_load_does_not_take_a_copy_for_a_server(tmp_path):
    with serve(tmp_path, **{"cluster-enabled": "yes"}) as server:
        server.restart(**CHANGE)
    (tmp_path / "nodes.conf").unlink()
    assert load_keys(tmp_path) == set()
    (tmp_path / "dump.rdb").unlink()
    with pytest.raises(StartError, match=r"has no \.rdb file"), Server(load=tmp_path):
        pass


@pytest.mark.level(3)
@HOSTINGS
def test_copy_of_up_has_all_nodes_and_keeps_secrets_private(start_up, hosting):
    nodes = start_up("--sentinels", "1", "--replicas", "2", "--sentinel-password", "secret", *hosting)
    primary, stopped, paused, sentinel = nodes.ports
    nodes.run("node", "stop", stopped)
    nodes.run("node", "pause", paused)
    ask(primary, "SET", "unsaved", 1)
    text = nodes.run("node", "start", stopped, "--redis-version", "7.4")
    (copy,) = list_copies(nodes.directory)
    assert f"{copy}. To go back" in text
    assert "paused" in nodes.run("ps", "--json")
    of_servers = ("dump.rdb", "redis.conf", "replication.json")
    expected = {f"{port}/{name}" for port in (primary, stopped, paused) for name in of_servers}
    assert list_files(copy) == expected | {"cluster.json", f"{sentinel}/sentinel.conf"}
    assert load_keys(copy) == {"unsaved"}
    if sys.platform != "win32":
        modes = [stat.S_IMODE(path.stat().st_mode) for path in (copy, copy / "cluster.json")]
        assert modes == [0o700, 0o600]


@pytest.mark.level(3)
@pytest.mark.skipif(sys.platform == "win32", reason="needs a link")
@HOSTINGS
def test_up_refuses_a_change_if_a_node_cannot_be_copied(start_up, hosting):
    nodes = start_up("--standalone", "--replicas", "1", "--enable-fault-command", "yes", *hosting)
    primary, replica = nodes.ports
    (nodes.directory / str(replica) / "appendonly.aof").symlink_to("appendonly.aof")
    assert "appendonly.aof" in nodes.run("node", "restart", primary, "--redis-version", "7.4", code=1)
    with pytest.raises(RefusedError, match="no safety copy"):
        ask(primary, "FAULT", "NODE", primary, "RESTART", "CONFIG", "hz", 20)
    assert not list_copies(nodes.directory)
    ask(primary, "SET", "key", 1)
    wait_until(lambda: ask(replica, "KEYS", "*") == [b"key"])


@pytest.mark.level(3)
@pytest.mark.parametrize(
    "commands",
    [["HSETEX h EX 999 FIELDS 1 f 1"], ["CONFIG SET hide-user-data-from-log yes", "CONFIG REWRITE"]],
)
def test_failed_start_names_the_version_that_wrote_the_files(start_up, commands):
    nodes = start_up("--standalone", "--appendonly", "yes")
    (port,) = nodes.ports
    nodes.run("node", "restart", port, "--redis-version", "8.6")
    for command in commands:
        ask(port, *command.split())
    nodes.run("down")
    assert "last ran with --redis-version 8.6" in nodes.run("up", "--detach", "--dir", "data", code=1)
    nodes.up("--redis-version", "8.6")
    assert not list(nodes.directory.glob("*/changed-version"))
