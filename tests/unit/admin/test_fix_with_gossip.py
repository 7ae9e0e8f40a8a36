"""`cluster fix` loses no keys, even if gossip reaches the nodes before its next command does."""

import pytest

from pyredis_cluster import Cluster
from pyredis_cluster.admin.executing import Executor
from pyredis_cluster.cli.commands import run_subcommand
from pyredis_cluster.protocol.slots import key_slot

pytestmark = pytest.mark.level(2)

VALUES = {f"{{b}}{number}": b"%d" % number for number in range(4)}
SLOT = key_slot(b"b")


@pytest.mark.parametrize("moved", [0.25, 0.75], ids=["owner stays", "owner changes"])
@pytest.mark.parametrize("is_open", [True, False], ids=["open slot", "stray keys"])
def test_no_keys_are_lost_if_gossip_follows_each_step(is_open, moved, monkeypatch):
    with Cluster(primaries=3, replicas_per_primary=0, node_timeout_ms=1000) as cluster:
        cluster.client().mset(VALUES)
        cluster.half_migrate(SLOT, moved=moved)
        if not is_open:
            for node in cluster.nodes:
                node.run("CLUSTER", "SETSLOT", SLOT, "STABLE")
        run_steps = Executor.run

        def run_slowly(executor, steps):
            for step in steps:
                run_steps(executor, [step])
                cluster.clock.advance(1)  # Nodes ping each other after half the node timeout.

        monkeypatch.setattr(Executor, "run", run_slowly)
        address = cluster.nodes[0].address
        assert run_subcommand(["cluster", "fix", address, "--cluster-search-multiple-owners"]) == 0
        assert cluster.client().mget(list(VALUES)) == list(VALUES.values())
