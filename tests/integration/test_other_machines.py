"""The bug finders in a network namespace, whose host stands for another machine."""

from __future__ import annotations

import json
import os
import subprocess
import sys

import pytest

from pyredis_cluster.finders.options import OUTSIDE_VARIABLE
from tests.support.namespaces import CONTAINER_ADDRESS, HOST_ADDRESS, host_and_container
from tests.support.program import LIMIT_S

RUN = (sys.executable, "-m", "pyredis_cluster", "run", "--standalone", "--fault-kinds=lost_request")
COMMAND = ("--", sys.executable, "-Sc", "open('runs', 'a').write('x')")
WITHOUT_NETWORK = ("unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")
SUITE = f"""
import socket, pytest, redis
from pyredis_cluster import Cluster, SentinelGroup, Server

SHAPES = [Server, lambda **options: Server(endpoint=True, **options), SentinelGroup, Cluster]

@pytest.mark.parametrize("shape", SHAPES)
def test_own_servers(shape):
    with shape(config={{"bind": "{CONTAINER_ADDRESS}", "protected-mode": "no"}}) as servers:
        assert "{CONTAINER_ADDRESS}" in servers.url
        servers.client().set("a", 1)

@pytest.mark.parametrize("host", ["{HOST_ADDRESS}", "{CONTAINER_ADDRESS}"])
def test_other_server(redis_server, host):
    redis_server.client().get("a")
    with socket.socket() as sock:
        sock.connect_ex((host, 5432))
"""


@pytest.fixture(scope="module")
def container():
    with host_and_container() as namespaces:
        yield namespaces.container


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.delenv(OUTSIDE_VARIABLE)

    def start(*words, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT):
        streams = {"stdin": stdin, "stdout": subprocess.PIPE, "stderr": stderr}
        return subprocess.run(words, cwd=tmp_path, text=True, timeout=4 * LIMIT_S, **streams)

    return start


@pytest.mark.level(2)
@pytest.mark.parametrize("tool", ["--faults", "--find-bugs"])
def test_run_does_not_start_a_command_that_it_may_not_repeat(container, start, tmp_path, tool):
    done = start(*container, *RUN, tool, *COMMAND)
    assert (done.returncode, (tmp_path / "runs").exists()) == (2, False)
    assert "--allow-outside=all" in done.stdout


@pytest.mark.parametrize(
    ("variable", "option", "runs"),
    [
        ("", "--allow-outside=all", True),
        ("all", "--faults", True),
        ("", "--fault-at=lost_request:get:1", True),
        ("", "--allow-outside=postgres", False),
        ("postgres", "--faults", False),
    ],
)
def test_only_the_permission_for_all_hosts_counts_and_a_replay_needs_none(
    container, start, tmp_path, monkeypatch, variable, option, runs
):
    monkeypatch.setenv(OUTSIDE_VARIABLE, variable)
    start(*container, *RUN, option, *COMMAND)
    assert (tmp_path / "runs").exists() == runs


@pytest.mark.usefixtures("container")
def test_run_needs_no_permission_with_nothing_but_loopback(start, tmp_path):
    start(*WITHOUT_NETWORK, *RUN, *COMMAND)
    assert (tmp_path / "runs").exists()


@pytest.mark.parametrize("answer", [b"y\n", b"\n"])
def test_run_asks_on_a_terminal(container, start, tmp_path, answer):
    keyboard, terminal = os.openpty()
    os.write(keyboard, answer)
    start(*container, *RUN, *COMMAND, stdin=terminal, stderr=terminal)
    os.close(terminal)
    os.close(keyboard)
    assert (tmp_path / "runs").exists() == (answer == b"y\n")


def test_our_servers_of_each_shape_stay_reachable_on_a_network_address_but_no_others(
    container, start, tmp_path
):
    (tmp_path / "test_it.py").write_text(SUITE)
    options = ("--redis-find-bugs-json=bugs.json", "--redis-fault-kinds=lost_reply,restart,kill")
    done = start(*container, sys.executable, "-m", "pytest", *options)
    assert "6 passed" in done.stdout
    report = json.loads((tmp_path / "bugs.json").read_text())
    assert (report["tests"], report["unrepeatable"], report["errors"]) == (4, [], [])
    assert [use["reason"] for use in report["outside"]] == [
        f"the test reaches {host}:5432" for host in (HOST_ADDRESS, CONTAINER_ADDRESS)
    ]
