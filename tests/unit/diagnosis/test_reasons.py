"""The reasons for the states of clusters and sentinel groups in this process, in virtual time."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from pyredis_cluster import Cluster, SentinelGroup, virtual_time
from pyredis_cluster.deployment.surveying import collect_node_facts
from pyredis_cluster.diagnosis.reason import Reason
from pyredis_cluster.diagnosis.reasons import reasons
from pyredis_cluster.diagnosis.survey import Survey
from pyredis_cluster.diagnosis.timeline import TextTimeline
from pyredis_cluster.testing.servers.base import ServerGroup
from tests.support.troubles import NODE_TIMEOUT_MS, SCENARIOS, Scenario, expect, expect_no_failover

pytestmark = pytest.mark.level(2)


class InProcess:
    """A `Stage` of servers in this process."""

    sleep = staticmethod(asyncio.sleep)

    def __init__(self, servers: ServerGroup[Any]) -> None:
        self.nodes = servers.nodes
        self._ids = [getattr(node, "node_id", "") for node in self.nodes]

    def name(self, number: int) -> str:
        return str(self.nodes[number].address)

    def node_id(self, number: int) -> str:
        return self._ids[number]

    def kill(self, number: int) -> None:
        self.nodes[number].kill()

    async def start(self, number: int) -> None:
        await self.nodes[number].start()

    async def call(self, number: int, *words: str | int) -> str:
        async with self.nodes[number].client(decode_responses=True, protocol=2) as client:
            client.response_callbacks.clear()
            return str(await client.execute_command(*words))

    def reason(self) -> Reason:
        return reasons(Survey(map(collect_node_facts, self.nodes)))[0]


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda each: each.__name__)
@virtual_time
async def test_a_cluster_in_trouble(scenario: Scenario) -> None:
    async with Cluster(node_timeout_ms=NODE_TIMEOUT_MS, config={"enable-debug-command": "yes"}) as cluster:
        stage = InProcess(cluster)
        await expect(stage, "ok", "All 16384 slots are served, and every primary has a replica in sync.")
        await scenario(stage)


@virtual_time
async def test_each_side_of_a_partition_has_its_reason() -> None:
    async with Cluster(node_timeout_ms=NODE_TIMEOUT_MS) as cluster:
        stage, (alone, *others) = InProcess(cluster), cluster.nodes
        cluster.partition([alone], others)
        text = "{0} is cut off. The other nodes suspect it after a silence of 1 s (cluster-node-timeout)."
        await expect(stage, "waiting", text)
        await expect(
            stage, "two-views", "{0} is cut off, and does not know that it was replaced. It refuses clients."
        )
        survey = Survey(map(collect_node_facts, cluster.nodes))
        assert reasons(Survey(survey.nodes, survey.nodes[0]))[0].text == (
            f"{alone.address} is cut off: it reaches 1 of 3 primaries, and 2 are needed to serve clients."
        )


@virtual_time
async def test_a_partition_without_a_majority() -> None:
    async with Cluster(node_timeout_ms=NODE_TIMEOUT_MS) as cluster:
        a, b, c, *replicas = cluster.nodes
        cluster.partition([a], [b, c, *replicas])
        cluster.partition([b], [c, *replicas])
        text = "No failover: 1 of 3 primaries can vote, and 2 are needed."
        await expect_no_failover(InProcess(cluster), "no-majority", text)
        with pytest.raises(TimeoutError, match=text):
            await cluster.wait_ready(1)


@pytest.mark.parametrize(
    ("killed", "code", "text"),
    [
        ((0, 3, 4), "no-majority", "1 of 3 sentinels can vote, and 2 are needed (the quorum)."),
        ((0, 1, 2), "replica-missing", "{0} is down, and the sentinels reach none of its replicas."),
        ((0, 3, 4, 5), "no-sentinel", "{0} is down, and without sentinels nothing replaces it."),
        ((0,), "failover-off", "{0} is down, and its replicas have replica-priority 0."),
    ],
)
@virtual_time
async def test_a_sentinel_group_in_trouble(killed: tuple[int, ...], code: str, text: str) -> None:
    config = {"replica-priority": 0 if code == "failover-off" else 100}
    async with SentinelGroup(replicas=2, down_after_ms=500, config=config) as group:
        stage = InProcess(group)
        await expect(stage, "ok", "{0} is the primary, with 2 replicas in sync, watched by 3 sentinels.")
        for number in killed:
            stage.kill(number)
        await expect_no_failover(stage, code, f"No failover: {text}")
        with pytest.raises(TimeoutError, match="No failover: "):
            await group.wait_ready(1)


@virtual_time
async def test_a_group_with_an_endpoint_and_no_sentinels_is_said_to_fail_over() -> None:
    async with SentinelGroup(sentinels=0, endpoint=True, down_after_ms=5000) as group:
        primary = group.primary
        primary.kill()
        with pytest.raises(TimeoutError, match=f"{primary.address} is down. A replica is about to take over"):
            await group.wait_ready(1)
        await group.wait_ready()
        assert group.primary is not primary


@virtual_time
async def test_servers_without_sentinels() -> None:
    async with SentinelGroup(replicas=2) as group:
        stage = InProcess(group)
        for number in (3, 4, 5):
            stage.kill(number)
        stage.nodes = stage.nodes[:3]
        await expect(stage, "ok", "{0} is the primary, with 2 replicas in sync.")
        await stage.call(2, "REPLICAOF", "NO", "ONE")
        await expect(stage, "two-views", "{2} acts as a primary, and so does {0}.")
        stage.kill(2)
        await expect(stage, "node-missing", "The primary serves clients, but {2} is down.")


@virtual_time
async def test_polling_tells_a_failover_and_a_resharding() -> None:
    async with Cluster(node_timeout_ms=NODE_TIMEOUT_MS) as cluster:
        story, told = TextTimeline(), list[str]()
        a, b, c, d = cluster.nodes[:4]

        async def watch(seconds: int) -> None:
            for _ in range(10 * seconds):
                story.follow(
                    Survey(map(collect_node_facts, cluster.nodes)), asyncio.get_running_loop().time()
                )
                await asyncio.sleep(0.1)
            told[:] = [entry.text for entry in story.entries]

        await watch(1)
        assert told == []
        a.kill()
        await watch(5)
        assert f"5 nodes mark {a.address} as failed." in told
        assert told[-4:] == [
            f"{b.address} and {c.address} vote in epoch {d.core.state.current_epoch}.",
            f"{d.address} becomes a primary, epoch {d.core.state.current_epoch}.",
            f"{d.address} takes over slots 0-5460.",
            "5 nodes serve clients.",
        ]
        for slots in (range(10), range(10, 30)):
            await cluster.move_slots(slots, b)
            await watch(1)
        assert list(map(str, story.moves.running)) == [f"30 slots moved from {d.address} to {b.address}"]
        await watch(1)
        assert (story.moves.running, told[-1]) == ([], f"30 slots moved from {d.address} to {b.address}.")
