"""Every cluster command names a node that accepts connections but does not answer, and gives up."""

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.cli.cluster_runner import ClientOptions
from pyredis_cluster.cli.cluster_subcommands import cluster as cluster_commands

pytestmark = pytest.mark.level(3)

# The arguments of each command, and its exit codes with a frozen primary and with a frozen replica.
COMMANDS = {
    "create {new} {frozen} {entry}": (1, 1),
    "check {entry}": (1, 0),
    "info {entry}": (0, 0),
    "fix {entry}": (1, 0),
    "reshard {entry} --cluster-from all --cluster-to {entry_id} --cluster-slots 1 --cluster-yes": (1, 0),
    "rebalance {entry}": (1, 0),
    "add-node {new} {entry}": (1, 0),
    "add-node {frozen} {entry}": (1, 1),
    "del-node {entry} {replica_id}": (0, 0),
    "call {entry} PING": (0, 0),
    "call {entry} PING -e": (1, 1),
    "call {entry} PING -e --cluster-only-masters": (1, 0),
    "set-timeout {entry} 60000": (1, 1),
    "import {entry} --cluster-from {source}": (1, 0),
    "import {entry} --cluster-from {frozen}": (1, 1),
    "backup {entry} .": (1, 0),
}


@pytest.fixture
def run_with_frozen(capsys, monkeypatch, tmp_path):
    """Freeze the entry node, another primary or a replica. Run a command, and return its exit code."""
    monkeypatch.chdir(tmp_path)

    def run(role, line):
        with (
            Cluster(primaries=2, replicas_per_primary=1, node_timeout_ms=60_000) as cluster,
            Server(config={"cluster-enabled": "yes"}) as new,
            Server() as source,
        ):
            entry, primary = cluster.primaries
            replica, other_replica = cluster.replicas
            frozen = {"entry": entry, "primary": primary, "replica": replica}[role]
            words = line.format(
                entry=entry.address,
                frozen=frozen.address,
                new=new.address,
                source=source.address,
                entry_id=entry.run("CLUSTER", "MYID").decode(),
                replica_id=other_replica.run("CLUSTER", "MYID").decode(),
            ).split()
            frozen.pause(600)
            code = cluster_commands.main(words, obj=ClientOptions(connect_limit_s=1), standalone_mode=False)
            assert f"Node {frozen.address} does not answer" in capsys.readouterr().err
            return code

    return run


@pytest.mark.level(1)
def test_all_commands_are_listed():
    assert {line.split()[0] for line in COMMANDS} == cluster_commands.commands.keys() - {"help"}


@pytest.mark.parametrize("role", ["entry", "primary", "replica"])
@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_gives_up(run_with_frozen, line, role):
    with_primary, with_replica = COMMANDS[line]
    assert run_with_frozen(role, line) == {"entry": 1, "primary": with_primary, "replica": with_replica}[role]


@pytest.mark.level(2)
def test_an_incomplete_backup_fails_but_has_the_other_shard(run_with_frozen, tmp_path):
    assert run_with_frozen("primary", "backup {entry} .") == 1
    assert len(list(tmp_path.glob("*.rdb"))) == 1
