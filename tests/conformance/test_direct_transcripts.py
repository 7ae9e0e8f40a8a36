"""Runs the transcripts on Redis 7.2, and on a server of this process through direct connections."""

from __future__ import annotations

import sys

import pytest

from pyredis_cluster import Server
from tests.conformance.runner import Target
from tests.conformance.transcript import all_groups, load_group
from tests.conformance.verdicts import find_differences
from tests.support.program import wait_until
from tests.support.servers import our_program
from tests.support.wire import direct_client

pytestmark = [
    pytest.mark.level(3),
    pytest.mark.real_server,
    pytest.mark.skipif(sys.platform == "win32", reason="Windows has no direct connections"),
]

CONFIG = {"hz": 100, "enable-debug-command": "yes", "enable-protected-configs": "yes"}


class DirectTarget(Target):
    def __init__(self, node, *, cluster):
        super().__init__(our_program(), cluster=cluster)
        self._node = node

    def connect(self, timeout_s):
        return direct_client(self._node.host, self._node.port, timeout_s)


@pytest.fixture(scope="module")
def pairs(oracle):
    """A real server and ours, by whether they are cluster nodes. Both have the same history of requests."""
    with Server(config=CONFIG) as server, Server(config={**CONFIG, "cluster-enabled": "yes"}) as node:
        node.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: b"cluster_state:ok" in node.run("CLUSTER", "INFO"))
        made = {
            cluster: (Target(oracle, cluster=cluster), DirectTarget(ours, cluster=cluster))
            for cluster, ours in ((False, server), (True, node))
        }
        yield made
        for target in (*made[False], *made[True]):
            target.stop()


@pytest.mark.parametrize("group", all_groups())
@pytest.mark.parametrize(("resp", "cluster"), [(2, False), (3, False), (2, True), (3, True)])
def test_group(group, resp, cluster, pairs):
    differences = [
        f"{section.name}: {difference}"
        for section in load_group(group)
        if section.runs_in(resp=resp, cluster=cluster)
        for difference in find_differences(section, *pairs[cluster], resp)
    ]
    assert not differences, "\n".join(differences)
