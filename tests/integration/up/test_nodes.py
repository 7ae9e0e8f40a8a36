"""`ps`, `node` and `down --all`. Uses nothing that Windows lacks."""

import os
import signal
import socket

import pytest

from tests.deployment.drivers import RefusedError, ask
from tests.support.program import LIMIT_S, started, wait_until
from tests.support.project import listens
from tests.support.servers import our_program
from tests.support.wire import RawClient

both_ways = pytest.mark.parametrize("way", ["", "--processes"], ids=["one", "processes"])


@both_ways
def test_each_action_works_on_the_only_node_without_enabling_fault(project, way):
    port = project.port
    up = f"up -d --standalone --port {port} --dir data {way}"
    project.run(up)
    ask(port, "SET", "saved", 1)
    project.run(f"node stop {port}")
    assert not listens(port)
    assert project.json("ps")[0]["health"] == "1 of 1 down"
    assert "is down. Start it with" in project.run(f"node pause {port}", code=1).stderr

    project.run(f"node start {port}")
    ask(port, "SET", "lost", 1)
    project.run(f"node kill {port}")
    project.run(f"node start {port}")
    ask(port, "SET", "saved later", 1)
    project.run(f"node restart {port}")
    assert sorted(ask(port, "KEYS", "*")) == [b"saved", b"saved later"]

    project.run(f"node pause {port}")
    with RawClient(port, timeout_s=0.2) as client, pytest.raises(TimeoutError):
        client.call("PING")
    assert project.json(up, code=3)["problems"] == [f"127.0.0.1:{port} is paused."]
    project.run(f"node resume {port}")
    with pytest.raises(RefusedError):
        ask(port, "FAULT", "LIST")

    project.run(f"node stop {port}")
    project.run("down")
    assert project.json("ps") == []


@both_ways
def test_a_node_that_cannot_save_its_data_is_not_stopped(project, way):
    project.run(f"up -d --standalone --port {project.port} --dir data {way}")
    obstacle = project.folder / "data" / str(project.port) / "dump.rdb"
    obstacle.mkdir()
    assert "cannot save its data" in project.run(f"node restart {project.port}", code=1).stderr
    assert "cannot save its data" in project.run("down --all", code=1).stderr
    assert listens(project.port)
    obstacle.rmdir()
    project.run("down --all")


@both_ways
def test_a_node_can_be_started_after_starts_that_have_failed(project, way):
    port, config = project.port, project.folder / "redis.conf"
    config.write_text("")
    project.run(f"up -d --standalone --port {port} --config redis.conf {way}")
    config.write_text("maxmemry 1")
    assert "maxmemry" in project.run(f"node restart {port}", code=1).stderr
    config.write_text("")
    with socket.create_server(("127.0.0.1", port)):
        assert "cannot be started" in project.run(f"node start {port}", code=1).stderr
    assert project.run(f"node start {port}").stdout == f"Started 127.0.0.1:{port}.\n"


def test_a_former_primary_does_not_replace_newer_data_behind_an_endpoint(project):
    port = project.port
    up = (
        f"up -d --standalone --replicas 1 --endpoint --down-after-ms 100 --port {port} --dir data --processes"
    )
    project.run(up)
    project.run(f"node stop {port + 1}")
    wait_until(lambda: listens(port))
    ask(port, "SET", "key", "new")
    project.run(f"node stop {port + 2}")
    project.run(up)
    assert ask(port, "GET", "key") == b"new"


def test_ps_and_status_agree_about_two_primaries(project):
    port = project.port
    project.run(f"up -d --standalone --replicas 1 --port {port}")
    ask(port + 1, "REPLICAOF", "NO", "ONE")
    [entry] = project.json("ps")
    assert entry["health"] == "not ready"
    assert entry["problems"] == [project.json("status", code=1)["reason"]["text"]]


def test_an_up_in_the_foreground_is_listed_controlled_and_stopped_with_the_others(project):
    port = project.port
    project.run(f"up -d --standalone --port {port + 6} --name cache")
    with started(our_program(), "up", "--port", str(port), directory=project.folder) as foreground:
        foreground.wait_for("Ctrl-C ends it.")
        assert "Found no node on port 1." in project.run(f"node kill {port} 1", code=1).stderr
        project.run(f"node kill {port + 3} {port + 4}")
        assert [line.split() for line in project.run("ps").stdout.splitlines()[1:]] == [
            f"cache standalone {port + 6} healthy {project.folder}".split(),
            f"(foreground) cluster {port}-{port + 5} 2 of 6 down {project.folder}".split(),
        ]
        assert len(project.json("status", code=1)["nodes"]) == 6
        project.run("down --all")
        assert foreground.process.wait(LIMIT_S) == 0
    assert not listens(port + 6)


@pytest.mark.skipif(os.name != "posix", reason="needs SIGSTOP and file modes")
def test_requests_are_private_and_one_that_gets_no_response_is_withdrawn(project, tmp_path):
    [node] = project.json(f"up -d --standalone --port {project.port} --name cache")["nodes"]
    assert (tmp_path / "home/named-cache/requests").stat().st_mode & 0o077 == 0
    os.kill(node["pid"], signal.SIGSTOP)
    try:
        assert "does not respond" in project.run(f"node kill {project.port}", code=1).stderr
    finally:
        os.kill(node["pid"], signal.SIGCONT)
    assert project.json("ps")[0]["health"] == "healthy"
