"""The commands that manage a detached deployment, called in this process."""

import json

import pytest

from pyredis_cluster.cli.commands import run_subcommand
from tests.support.project import listens, new_project

pytestmark = pytest.mark.level(2)


@pytest.fixture
def project(tmp_path, monkeypatch):
    with new_project(tmp_path, monkeypatch) as made:
        monkeypatch.chdir(made.folder)
        yield made


@pytest.fixture
def run(capsys):
    def call(line, code=0):
        actual_code = run_subcommand(line.split())
        output = "".join(capsys.readouterr())
        assert actual_code == code, output
        return output

    return call


def test_a_stopped_node_is_reported_and_started_again(project, run):
    port = project.port
    up = f"up -d --sentinels 1 --replicas 1 --port {port} --dir data"
    project.run(up)
    assert "Found no node on port 1." in run("node stop 1", code=1)
    assert f"Did you mean 127.0.0.1:{port}?" in run(f"node stop {port} 127.0.0.2:{port}", code=1)
    assert "neither PORT nor HOST:PORT" in run("node stop 127.0.0.1", code=2)
    assert (
        run(f"node stop 127.0.0.1:{port + 1} localhost:{port + 1} {port + 1}")
        == f"Stopped 127.0.0.1:{port + 1}.\n"
    )
    assert "1 of 3 down" in run("ps")
    assert f"127.0.0.1:{port + 1} no answer" in run("status", code=1)
    assert "other options" in run(f"{up} --maxmemory 1gb", code=1)

    assert f"Started 127.0.0.1:{port + 1}." in run(up)
    [listed] = json.loads(run("ps --json"))
    assert [node["state"] for node in listed["nodes"]] == ["running"] * 3

    run("down --all")
    assert not listens(port)
    assert "Nothing is running" in run("ps")
    assert run("logs --dir data --tail 1").startswith(f"{port} ")


def test_another_project_cannot_take_a_name_that_is_in_use(project, run, tmp_path, monkeypatch):
    up = f"up -d --standalone --port {project.port} --name server --dir data"
    project.run(up)

    monkeypatch.chdir(tmp_path)
    assert "choose it with --name NAME" in run("logs", code=1)
    assert json.loads(run("status server --json"))["ok"]
    assert "is taken by" in run(up, code=1)
    assert "belongs to" in run("down server")
    assert "belongs to" in run(f"node kill {project.port} --name server", code=1)
    assert listens(project.port)

    monkeypatch.chdir(project.folder)
    run("down server")
    assert not listens(project.port)
