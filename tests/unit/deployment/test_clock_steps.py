"""When `advance` jumps, and when it takes steps. A server's periodic work runs ten times in each step."""

import asyncio

import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server, virtual_time

HOUR_S = 3600


async def count_steps(node, seconds):
    cron = node.server.cron
    runs = cron.runs
    await node.clock.advance(seconds)
    return (cron.runs - runs) / 10


@pytest.mark.parametrize("kind", [Cluster, pytest.param(SentinelGroup, marks=pytest.mark.level(2))])
async def test_a_quiet_hour_takes_a_few_steps_even_if_many_keys_expire_unnoticed(kind):
    async with kind() as servers:
        for number in range(100):
            servers.nodes[0].run("SET", f"{{b}}{number}", "value", "EX", 30 * (number + 1))
        assert await count_steps(servers.nodes[0], HOUR_S) < 15
        assert servers.nodes[0].run("DBSIZE") == 0


async def test_a_fault_is_played_step_by_step_until_nothing_new_can_follow():
    async with Server() as server:
        server.faults.error("ERR broken")
        assert await count_steps(server, 30) > 28
        assert 45 <= await count_steps(server, 365 * 24 * HOUR_S) < 60


async def test_a_replica_times_out_if_its_primary_pings_too_rarely():
    async with SentinelGroup(replicas=1, sentinels=0) as group:
        group.replicas[0].run("CONFIG", "SET", "repl-timeout", 5)
        await group.clock.advance(seconds=40)
        assert sum("timeout" in line for line in group.replicas[0].log) >= 3


async def test_a_replica_of_another_deployment_is_given_steps():
    async with Server() as primary, Server() as replica:
        replica.run("REPLICAOF", primary.host, primary.port)
        async with primary.client() as client:
            while not (await client.info("replication"))["connected_slaves"]:
                await client.ping()
        assert await count_steps(primary, 30) > 28


@pytest.mark.level(2)
async def test_sentinels_notice_in_time_that_their_pings_are_refused():
    async with SentinelGroup(down_after_ms=5000) as group:
        old_primary = group.primary
        old_primary.run("ACL", "SETUSER", "default", "-ping")
        await group.clock.advance(seconds=40)
        assert group.primary is not old_primary


@pytest.mark.level(2)
async def test_a_jump_does_not_close_the_connections_of_sentinels_as_idle():
    async with SentinelGroup(config={"timeout": 60}) as group:
        sessions = group.primary.server.state.sessions
        of_sentinels = {number for number, session in sessions.items() if session.name.endswith(b"-cmd")}
        assert len(of_sentinels) == 3
        assert await count_steps(group.primary, HOUR_S) < 15
        assert of_sentinels <= sessions.keys()


@virtual_time
async def test_in_virtual_time_a_polling_task_gets_its_turns():
    polls = 0

    async def poll():
        nonlocal polls
        while True:
            await asyncio.sleep(0.5)
            polls += 1

    async with Server() as server:
        assert await count_steps(server, 30) < 10
        task = asyncio.create_task(poll())
        await server.clock.advance(seconds=30)
        task.cancel()
    assert polls == 60
