"""After random actions, the live page says what the servers answer, whichever node is selected."""

import asyncio
import contextlib
import random
import re

import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server, virtual_time
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.cli.client.replies import Kind, Reply
from pyredis_cluster.cli.web.client import NodeClient
from pyredis_cluster.cli.web.page_state import PageState
from pyredis_cluster.cli.web.watched_nodes import RefusalError, WatchedNodes
from pyredis_cluster.protocol.command_stream import encode_request
from tests.support.seed import SEED

pytestmark = pytest.mark.level(2)

CONFIG = {"enable-fault-command": "yes"}
SHAPES = {
    "cluster": lambda: Cluster(node_timeout_ms=2000, config=CONFIG),
    "sentinels": lambda: SentinelGroup(down_after_ms=2000, config=CONFIG),
    "replicas": lambda: SentinelGroup(sentinels=0, config=CONFIG),
    "server": lambda: Server(config=CONFIG),
}
ACTIONS = ("kill", "kill", "start", "pause", "resume", "partition", "heal", "failover", "takeover", "move")
ROLES = {b"master": "primary", b"slave": "replica", b"sentinel": "sentinel"}
SETTLING_S = 25


async def call_in_virtual_time(_client, address, request):
    """Stands in for `NodeClient.call`, whose threads cannot reach the simulated network."""
    reader, writer = await asyncio.open_connection(*address.split(":"))
    with contextlib.closing(writer):
        writer.write(encode_request(*request))
        line = await reader.readline()
    return Reply(Kind.ERROR if line.startswith(b"-") else Kind.STATUS, line[1:].strip())


def choose_action(choices, nodes):
    action = choices.choice(ACTIONS)
    fitting = {
        "start": [node for node in nodes if not node.is_up],
        "resume": [node for node in nodes if node.is_paused],
    }
    running = [node for node in nodes if node.is_up and not node.is_paused]
    name = choices.choice(fitting.get(action) or running).address
    first = choices.randrange(16_000)
    return {"action": action, "node": name, "nodes": [name], "to": name, "first": first, "last": first + 2}


def count_served_slots(node):
    if b"cluster_state:ok" not in node.run("CLUSTER", "INFO"):
        return 0
    ranges = node.run("CLUSTER", "SLOTS")
    return sum(last + 1 - first for first, last, (_, port, *_), *_ in ranges if port == node.port)


def check(state, nodes):
    """Compare the frames with the replies of the nodes that answer."""
    state.look(is_watched=True)
    frame = state.frame("")
    for node in nodes:
        own = state.frame(node.address)
        assert own["view"]["node"] == node.address
        assert own | {"view": None} == frame

    answering = [node for node in nodes if node.is_up and not node.is_paused]
    roles = {node.address: ROLES[node.run("ROLE")[0]] for node in answering}
    assert {each["name"]: each["role"] for each in frame["nodes"] if each["state"] == "up"} == roles

    headline = frame["reasons"][0]
    is_green = frame["state"]["tone"] == "good"
    assert is_green == (headline["level"] != "bad")
    primaries = [node for node in answering if roles[node.address] == "primary"]
    if frame["isCluster"]:
        assert is_green == (sum(map(count_served_slots, primaries)) == 16384), headline
        if "every primary has a replica in sync" in headline["text"]:
            assert all(node.run("ROLE")[2] for node in primaries)
        return
    if is_green or not any(each["side"] for each in frame["nodes"]):
        assert is_green == (len(primaries) == 1), headline
    if named := re.search(r"(\S+) is the primary", headline["text"]):
        assert named[1] == primaries[0].address


@pytest.mark.parametrize("turn", range(2))
@pytest.mark.parametrize("shape", SHAPES)
def test_the_headline_the_roles_and_the_pill_agree_with_the_servers(shape, turn, monkeypatch):
    monkeypatch.setattr(NodeClient, "call", call_in_virtual_time)
    choices = random.Random(f"{SEED} {shape} {turn}")

    @virtual_time(seed=SEED + turn)
    async def play():
        servers = SHAPES[shape]()
        async with servers:
            watched = WatchedNodes(
                lambda _: Credentials(),
                members=lambda: servers.nodes,
                timeline=servers.surroundings.timeline,
                clock=servers.clock,
            )
            state = PageState(watched)
            check(state, servers.nodes)
            for _ in range(8):
                action = choose_action(choices, servers.nodes)
                print(action)
                with contextlib.suppress(RefusalError):
                    await state.act(action)
                await asyncio.sleep(SETTLING_S)
                check(state, servers.nodes)

    play()
