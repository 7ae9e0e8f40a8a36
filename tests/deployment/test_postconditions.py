"""What operations wait for, and what they do not. `sequences/` tests them in random order."""

import asyncio
import re

import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.cluster.demotion import handle_demotion
from pyredis_cluster.cluster.roles import become_replica
from pyredis_cluster.cluster.wire import MessageType
from pyredis_cluster.commands.registry import COMMANDS
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.sentinel import links, shortcuts
from tests.deployment.drivers import ByFault, ask
from tests.support.up import up_with_faults

pytestmark = pytest.mark.level(2)


@pytest.fixture(params=[Cluster, SentinelGroup])
async def shard(request):
    """A deployment, the primary of the key `b`, and one of its replicas."""
    async with request.param() as group:
        yield group, group.nodes[0], group.replicas[0]


async def test_wait_ready_waits_for_a_delayed_replica_while_a_client_keeps_writing(shard):
    group, primary, replica = shard
    replica.faults.hold_replication(seconds=0.2)
    primary.run("SET", "b", 1)
    waiting = asyncio.ensure_future(group.wait_ready(limit_s=20))
    while not waiting.done():
        primary.run("INCR", "{b}counter")
        await asyncio.sleep(0)
    await waiting
    assert replica.run("KEYS", "b") == [b"b"]


HOLDS = {
    "all data": lambda primary, replica: replica.faults.hold_replication(),
    "the last bytes": lambda primary, replica: replica.faults.hold_replication(bytes=1000),
    "for an hour": lambda primary, replica: replica.faults.hold_replication(seconds=3600),
    "frozen delay": lambda primary, replica: (
        replica.faults.hold_replication(seconds=1),
        replica.clock.freeze(),
    ),
    "throttled": lambda primary, replica: replica.faults.wire(wires="replication", bytes_per_s=0.5),
    "at the primary": lambda primary, replica: primary.faults.wire(wires="client", blocks_out=True),
    "client pause": lambda primary, replica: replica.run("CLIENT", "PAUSE", 3_600_000, "WRITE"),
}


@pytest.mark.parametrize("hold", HOLDS)
async def test_wait_ready_does_not_wait_for_writes_that_are_held_back(hold):
    async with SentinelGroup(replicas=1, sentinels=0) as group:
        primary, replica = group.nodes
        HOLDS[hold](primary, replica)
        primary.run("SET", "b", 1)
        await group.wait_ready(limit_s=5)
        assert replica.run("DBSIZE") == 0


async def test_a_partition_applies_to_a_node_that_was_down_when_it_began(shard):
    group, primary, replica = shard
    replica.kill()
    group.partition([replica], [node for node in group.nodes if node is not replica])
    await replica.start()
    primary.run("SET", "b", 1)
    await group.clock.advance(3)
    assert replica.run("DBSIZE") == 0

    replica.kill()
    group.heal()
    await replica.start()
    await group.wait_ready()
    assert replica.run("DBSIZE") == 1


@pytest.mark.level(3)
@pytest.mark.parametrize("options", [(), ("--processes",)])
def test_a_restart_does_not_bring_back_a_partition_that_the_node_has_healed(tmp_path, options):
    with up_with_faults(tmp_path, "--standalone", "--replicas", "1", *options) as (_, ports):
        nodes, replica = ByFault(ports), ports[1]
        nodes.isolate(replica)
        nodes.kill(replica)
        nodes.start(replica)
        assert int(ask(replica, "FAULT", "HEAL")) == 1
        nodes.kill(replica)
        nodes.start(replica)
        assert ask(replica, "FAULT", "LIST") == []


async def test_a_new_node_does_not_inherit_the_cut_between_two_other_nodes():
    async with Cluster() as cluster:
        cluster.partition(cluster.nodes[:1], cluster.nodes[1:2])
        added = await cluster.add_node()
        assert b"cluster_state:ok" in added.run("CLUSTER", "INFO")


async def test_a_new_node_joins_although_its_first_handshakes_are_lost():
    async with Cluster(replicas_per_primary=0, node_timeout_ms=1000) as cluster:
        founders, servers = list(cluster.nodes), cluster.surroundings.servers
        for node in founders:
            node.cluster.ignore_messages(MessageType.MEET)
        adding = asyncio.ensure_future(cluster.add_node())
        await until(
            lambda: any(
                server.cluster and server.cluster.core.state.sent[MessageType.MEET] for server in servers
            ),
            10,
            "MEET is sent",
        )
        await cluster.clock.advance(0.1)
        for node in founders:
            node.cluster.ignore_messages(-1)
        assert (await adding).node_id in founders[0].core.state.nodes


async def test_a_write_does_not_cross_a_partition_when_the_primary_is_removed():
    async with Cluster(endpoint=True) as cluster:
        primary, replica = cluster.nodes[0], cluster.replicas[0]
        cluster.partition([replica], [node for node in cluster.nodes if node is not replica])
        primary.run("SET", "b", 1)
        await cluster.replace_node(primary, grace_s=1)
        assert replica.run("DBSIZE") == 0


async def test_a_replica_that_has_missed_the_replacement_of_its_primary_follows_the_new_one():
    async with Cluster(endpoint=True) as cluster:
        replica = cluster.replicas[0]
        cluster.partition([replica], [node for node in cluster.nodes if node is not replica])
        successor = await cluster.replace_node(cluster.nodes[0], grace_s=1)
        await replica.restart()
        # The last message of the old primary names a successor that the replica does not know yet.
        state = replica.core.state
        handle_demotion(state, state.myself.primary, None, 0)
        become_replica(state, state.myself.primary, None)
        cluster.heal()
        await cluster.wait_ready(limit_s=10)
        assert replica.primary_id == successor.node_id


async def test_a_failover_needs_force_as_soon_as_the_primary_is_down():
    async with Cluster() as cluster:
        await cluster.wait_ready()
        replica = cluster.replicas[0]
        cluster.nodes[0].kill()
        with pytest.raises(CommandError, match="FORCE"):
            await cluster.fail_over(replica, limit_s=2)
        await cluster.fail_over(replica, force=True, limit_s=2)
        assert cluster.node_for("b") is replica


async def test_a_sentinel_learns_of_a_new_node_after_it_has_lost_a_connection_during_the_handshake():
    async with SentinelGroup(sentinels=1, quorum=1, config={"requirepass": "secret"}) as group:
        sentinel = group.sentinels[0]
        state, primary = sentinel.view, sentinel.view.masters[b"mymaster"]
        links.close_both(state, primary.link)
        shortcuts.poll(state, {group.primary.port})
        links.close_command(state, primary.link)
        shortcuts.poll(state, {group.primary.port})
        await group.clock.advance(0.5)
        added = await group.add_node()
        assert added.port in [replica.address.port for replica in primary.replicas.values()]


async def test_a_detached_replica_does_not_prevent_a_failover():
    async with SentinelGroup(sentinels=0) as group:
        group.nodes[1].run("REPLICAOF", "NO", "ONE")
        await group.fail_over()
        assert group.primary is group.nodes[2]


async def test_slots_can_move_after_a_failover_has_broken_their_atomic_migration():
    async with Cluster(redis_version="8.6", modules="none") as cluster:
        cluster.nodes[0].run("SET", "b", 1)
        migration = await cluster.half_migrate("b", atomic=True)
        await cluster.fail_over(cluster.replicas[0])
        await cluster.move_slots([3300], migration.target, atomic=True)
        assert migration.target.run("GET", "b") == b"1"


async def test_a_lost_election_is_repeated_at_once():
    async with Cluster() as cluster:
        await cluster.wait_ready()
        replica = cluster.replicas[0]
        for voter in cluster.primaries:
            voter.core.state.last_vote_epoch = voter.core.state.current_epoch + 1
        await cluster.fail_over(replica, limit_s=4)
        assert "already voted" in cluster.log
        assert not replica.is_replica


async def test_wait_ready_sends_no_pings_during_an_outage():
    async with Cluster() as cluster:
        await cluster.wait_ready()
        cluster.clock.freeze()
        cluster.nodes[0].kill()

        def count_pings():
            return [re.findall(rb"ping_sent:\d+", node.run("CLUSTER", "INFO")) for node in cluster.nodes[1:]]

        before = count_pings()
        with pytest.raises(TimeoutError, match=r"clock is frozen.* is down"):
            await cluster.wait_ready(limit_s=0.1)
        assert all(before)
        assert count_pings() == before


async def test_a_failover_that_times_out_reports_its_whole_time_and_the_reason():
    async with Cluster() as cluster:
        for voter in cluster.primaries[1:]:
            voter.kill()
        with pytest.raises(
            TimeoutError, match=r"until the replica has taken over\. .*1 of 3 primaries"
        ) as caught:
            await cluster.fail_over(cluster.replicas[0], limit_s=0.5)
        assert float(re.match(r"Timed out after (\S+) s", str(caught.value))[1]) >= 0.5


NEEDED_BY_NODES = {b"ping", b"replconf", b"psync", b"auth"}
NEEDED_BY_TESTS = {b"set", b"dbsize", b"eval"}
RESTRICTIONS = {
    "disabled commands": {
        "rename-command": [
            f"{name.decode()} ''" for name in sorted({*COMMANDS} - NEEDED_BY_NODES - NEEDED_BY_TESTS)
        ]
    },
    "restricted user": {"user": ["default on nopass -@all +ping +replconf +psync"]},
}


@pytest.mark.parametrize("restriction", RESTRICTIONS)
async def test_operations_need_no_commands_or_permissions(restriction):
    config = RESTRICTIONS[restriction]
    async with Cluster(config=config) as cluster, SentinelGroup(sentinels=0, config=config) as group:
        for servers in (cluster, group):
            servers.nodes[0].run("EVAL", "redis.call('SET', KEYS[1], 1)", 1, "b")
            await servers.reset()
            assert not any(node.run("DBSIZE") for node in servers.nodes)
            servers.nodes[0].run("SET", "b", 1)

        await cluster.move_slots([3300], cluster.nodes[1])
        assert cluster.nodes[1].run("DBSIZE") == 1
        await group.fail_over()
        added = await group.add_node()
        await group.wait_ready()
        assert added.run("DBSIZE") == 1


async def test_a_reset_empties_a_server_that_refuses_writes():
    async with Server(config={"min-replicas-to-write": 1}) as server:
        server.run("CONFIG", "SET", "min-replicas-to-write", 0)
        server.run("SET", "b", 1)
        await server.reset()
        assert server.run("DBSIZE") == 0
