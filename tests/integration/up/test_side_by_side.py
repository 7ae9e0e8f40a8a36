"""Several detached deployments at once: `--cluster-port`, `up -d`, and how `down` and `logs` choose one."""

from __future__ import annotations

import json
import socket
import subprocess

import pytest
import redis

from pyredis_cluster.cli.commands import run_subcommand
from pyredis_cluster.cli.up.background.selection import list_detached_clusters
from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from tests.integration.up.test_detached import call as call
from tests.integration.up.test_detached import listens
from tests.support.program import LIMIT_S, wait_until
from tests.support.servers import our_program

SMALL = ("up", "-d", "--json", "--primaries", "2", "--replicas", "0")


@pytest.fixture
def rows():
    """The first ports of two rows of free ports. Their usual bus ports are free, too."""
    reservations = [reserve_free_ports(Shape(5, 0, 0, 0), at_random=True) for _ in range(2)]
    for reservation in reservations:
        reservation.close()  # A node that is added later does not take a reserved port.
    return [min(reservation.ports) for reservation in reservations]


def bus_ports(port):
    with redis.Redis(port=port) as client:
        lines = client.execute_command("CLUSTER", "NODES").decode().splitlines()
    return sorted(int(line.split()[1].partition("@")[2].partition(",")[0]) for line in lines)


def test_clusters_run_side_by_side_and_are_stopped_by_name(call, rows):
    """The ports are related as 7001 and 17000 are."""
    low, bus = rows[0] + 1, rows[1]
    high = rows[0] + BUS_PORT_OFFSET
    assert call(*SMALL, "--name", "high", "--port", str(high), "--cluster-port", str(bus + 3)).returncode == 0
    refused = call(*SMALL, "--name", "low", "--port", str(low))
    assert f"Port {high + 1} is taken by the detached deployment high" in refused.stderr
    assert "`--cluster-port N`" in refused.stderr
    assert call(*SMALL, "--name", "low", "--port", str(low), "--cluster-port", str(bus)).returncode == 0
    assert (bus_ports(low), bus_ports(high)) == ([bus, bus + 1], [bus + 3, bus + 4])
    assert call("down", "--name", "low").returncode == 0
    assert (listens(low), listens(high)) == (False, True)
    assert call("down", "--name", "high").returncode == 0
    assert not list_detached_clusters()


@pytest.mark.parametrize("way", [(), ("--processes",)], ids=["one", "processes"])
def test_added_nodes_and_partitions_use_the_chosen_bus_ports(call, rows, way):
    port, bus = rows
    options = ("--enable-fault-command", "yes", "--cluster-node-timeout", "500", *way)
    assert call(*SMALL, "--port", str(port), "--cluster-port", str(bus), *options).returncode == 0
    with redis.Redis(port=port) as client:
        client.execute_command("FAULT", "ADD")
        assert bus_ports(port) == [bus, bus + 1, bus + 2]
        client.execute_command("FAULT", "PARTITION", port)
        wait_until(lambda: b"cluster_state:fail" in client.execute_command("CLUSTER", "INFO"))
    assert call("down").returncode == 0


def test_directory_remembers_its_bus_ports_and_selects_its_cluster(call, rows, tmp_path):
    bus, kept = rows[0], str(tmp_path / "project" / "kept")
    started = call(*SMALL, "--dir", "kept", "--port", "auto", "--cluster-port", str(bus))
    port = json.loads(started.stdout)["nodes"][0]["port"]
    assert "No deployment with --dir kept" in call("down", "--dir", "kept", directory="other").stderr
    assert call("down", "--dir", kept, directory="other").returncode == 0
    assert call("up", "--dir", "kept", "--name", "again", "-d").returncode == 0
    assert bus_ports(port) == [bus, bus + 1]
    argv = [*our_program().argv, "logs", "-f", "--dir", kept]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as follower:
        try:
            assert follower.stdout.readline().startswith(f"{port} ")
            before = call("logs", "again").stdout
            assert call("down", "--dir", "kept").returncode == 0
            assert follower.stdout.read().count("bye bye") == before.count("bye bye") + 2
            assert follower.wait(LIMIT_S) == 0
        finally:
            follower.kill()


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("words", "exit_code", "message"),
    [
        ("up --port 60000", 2, "choose the first bus port with --cluster-port"),
        ("up --cluster-port 65533", 2, "give 65530 or less"),
        ("up --cluster-port 7003", 2, "7003-7008 overlap the client ports 7000-7005"),
        ("run --standalone --cluster-port 7100 -- true", 2, "--cluster-port needs a cluster"),
        ("up --name a --requirepass -d", 2, "--name needs --detach"),
        ("down a --name b", 2, "Give only one of"),
        ("down --dir=", 2, "not empty"),
        ("logs --name nobody", 1, "No deployment named nobody is running"),
    ],
)
def test_wrong_command_lines_name_the_cause(call, capsys, words, exit_code, message):
    assert run_subcommand(words.split()) == exit_code
    assert message in capsys.readouterr().err


def test_a_taken_bus_port_names_its_node(call, rows):
    port, bus = rows
    with socket.create_server(("127.0.0.1", bus + 1)):
        failed = call(*SMALL, "--port", str(port), "--cluster-port", str(bus))
    assert f"Port {bus + 1} (the cluster bus port of node {port + 1}) is taken" in failed.stderr
