"""The rules in `deployment/cluster/slot_migration.py`, each with its trouble at a chosen moment."""

import asyncio
import itertools

import pytest
import redis

from pyredis_cluster import Cluster
from pyredis_cluster.deployment.cluster import move_steps
from pyredis_cluster.deployment.steps import NodeBusyError
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.slots import key_slot
from tests.support.inloop import peer

pytestmark = pytest.mark.level(2)
products = pytest.mark.parametrize("product", [{}, {"valkey_version": "9.1"}], ids=["redis", "valkey"])

SLOTS = range(100)
KEYS = [key for number in range(20_000) if key_slot(key := b"key:%d" % number) in SLOTS]
TAG = next(tag for number in itertools.count() if key_slot(tag := b"{tag%d}" % number) == 7)
TRANSFER = """
redis.call('decrby', KEYS[1], 1)
local i = 0 while i < 3e6 do i = i + 1 end
return redis.call('incrby', KEYS[2], 1)
"""


def fill(cluster):
    for key in KEYS:
        cluster.primaries[0].run("SET", key, key)
    return cluster.primaries[:2]


def read_keys(cluster):
    return [cluster.node_for(key).run("GET", key) for key in KEYS]


def count_open_slots(cluster):
    return [node.run("CLUSTER", "NODES").count(b"[") for node in cluster.primaries]


def after_step(monkeypatch, name, trouble):
    """Call `trouble` once, after the first step of that name which carries any key."""
    step = getattr(move_steps, name)

    def step_then_trouble(node, slots, node_id, keys):
        step(node, slots, node_id, keys)
        if keys:
            monkeypatch.setattr(move_steps, name, step)
            trouble()

    monkeypatch.setattr(move_steps, name, step_then_trouble)


@pytest.mark.parametrize("victim", [0, 1], ids=["source", "target"])
async def test_a_kill_right_after_a_move_changes_no_key(victim):
    async with Cluster(
        replicas_per_primary=0, config={"appendonly": True, "appendfsync": "always"}
    ) as cluster:
        nodes = fill(cluster)
        await cluster.move_slots(SLOTS, nodes[1])
        nodes[victim].kill()
        await nodes[victim].start()
        assert [node.run("DBSIZE") for node in nodes] == [0, len(KEYS)]


async def test_a_repeated_move_replaces_the_copies_that_a_kill_has_left_on_the_target(monkeypatch):
    async with Cluster(
        replicas_per_primary=0, config={"appendonly": True, "appendfsync": "always"}
    ) as cluster:
        source, target = cluster.primaries[:2]
        async with peer(source.port) as client:
            await client.call("SET", TAG, "old")
        after_step(monkeypatch, "import_keys", source.kill)
        with pytest.raises(RuntimeError, match="Repeat it"):
            await cluster.move_slots([7], target)
        await source.start()
        await cluster.clock.advance(3)
        source.run("SET", TAG, "new")
        await cluster.move_slots([7], target)
        assert target.run("GET", TAG) == b"new"


@pytest.mark.parametrize("method", ["move_slots", "half_migrate"])
async def test_scripts_without_a_break_run_whole_and_do_not_starve_a_move(method):
    async with Cluster(replicas_per_primary=0) as cluster:
        source, target = cluster.primaries[:2]
        source.run("MSET", TAG + b"from", 0, TAG + b"to", 0)
        async with peer(source.port) as client:

            async def transfer():
                while not (await client.call("EVAL", TRANSFER, 2, TAG + b"from", TAG + b"to")).startswith(
                    b"-"
                ):
                    pass

            scripts = asyncio.ensure_future(transfer())
            await until(lambda: source.server.is_frozen, 5, "a script runs")
            if method == "move_slots":
                await cluster.move_slots([7], target)
            else:
                await (await cluster.half_migrate(7, target)).finish()
            await scripts
        debit, credit = map(int, target.run("MGET", TAG + b"from", TAG + b"to"))
        assert credit == -debit > 0


async def test_a_script_can_be_killed_while_a_move_waits_for_it():
    async with Cluster(replicas_per_primary=0, config={"busy-reply-threshold": 50}) as cluster:
        source, target = fill(cluster)
        async with peer(source.port) as client, peer(source.port) as killer:
            script = asyncio.ensure_future(client.call("EVAL", "while true do end", 0))
            await until(lambda: source.server.is_frozen, 5, "the script runs")
            move = asyncio.ensure_future(cluster.move_slots(SLOTS, target))
            assert await killer.call("SCRIPT", "KILL") == b"+OK\r\n"
            await asyncio.gather(script, move)
        assert target.run("DBSIZE") == len(KEYS)


@pytest.mark.parametrize("victim", [0, 1], ids=["source", "target"])
async def test_a_move_waits_for_a_brief_pause(victim, monkeypatch):
    async with Cluster(replicas_per_primary=0) as cluster:
        nodes = fill(cluster)
        after_step(monkeypatch, "drop_keys", lambda: nodes[victim].pause(0.1))
        await cluster.move_slots(SLOTS, nodes[1])
        assert nodes[1].run("DBSIZE") == len(KEYS)


async def test_operations_that_start_together_take_turns():
    async with Cluster(replicas_per_primary=0) as cluster:
        _, second, third = cluster.primaries
        fill(cluster)
        await asyncio.gather(
            cluster.move_slots(SLOTS, second), cluster.add_node(), cluster.move_slots(SLOTS, third)
        )
        assert third.run("DBSIZE") == len(KEYS)
        await asyncio.gather(cluster.move_slots(SLOTS, second), cluster.reset())
        assert [node.run("DBSIZE") for node in cluster.nodes] == [0, 0, 0]
        assert cluster.node_for(0) is cluster.nodes[0]


async def test_a_snapshot_in_the_nodes_own_loop_says_that_it_cannot_wait():
    async with Cluster(replicas_per_primary=0) as cluster:
        move = asyncio.ensure_future(cluster.move_slots(SLOTS, cluster.primaries[1]))
        await asyncio.sleep(0)
        with pytest.raises(RuntimeError, match="await that first"):
            cluster.snapshot()
        await move
        await cluster.restore(cluster.snapshot())


@products
@pytest.mark.parametrize("accepted", [0, 1, 20])
async def test_a_full_target_leaves_only_a_slot_open_of_which_it_has_keys(product, accepted):
    async with Cluster(replicas_per_primary=0, **product) as cluster:
        source, target = fill(cluster)
        target.faults.error("OOM full", commands="restore-asking", after=accepted)
        with pytest.raises(redis.ResponseError, match=r"OOM full.*repeat the move"):
            await cluster.move_slots(SLOTS, target)
        is_split = target.run("DBSIZE") > 0
        assert is_split == (accepted == 20)
        assert count_open_slots(cluster) == [is_split, is_split, 0]
        assert source.run("DBSIZE") + target.run("DBSIZE") == len(KEYS)
        cluster.heal()
        await cluster.move_slots(SLOTS, target)
        assert read_keys(cluster) == KEYS


@products
@pytest.mark.parametrize("side", ["source", "target"])
async def test_an_open_migration_stops_after_a_failover(product, side):
    async with Cluster(**product) as cluster:
        fill(cluster)
        migration = await cluster.half_migrate(KEYS[0], moved=0)
        await cluster.wait_ready()
        old = getattr(migration, side)
        await cluster.fail_over(next(node for node in cluster.replicas if node.primary_id == old.node_id))
        with pytest.raises(RuntimeError, match="has become a replica"):
            await migration.finish()
        await cluster.move_slots(SLOTS, cluster.node_for(6000))
        assert read_keys(cluster) == KEYS
        assert count_open_slots(cluster) == [0, 0, 0]


async def test_no_key_moves_to_a_primary_that_was_replaced_behind_a_partition():
    async with Cluster(node_timeout_ms=500) as cluster:
        source, target = fill(cluster)
        cluster.partition([target], [node for node in cluster.nodes if node is not target])
        await cluster.clock.advance(5)
        await cluster.wait_ready()
        with pytest.raises(RuntimeError, match="has been replaced"):
            await cluster.move_slots(SLOTS, target)
        assert source.run("DBSIZE") == len(KEYS)


@pytest.mark.parametrize("one_way", [False, True])
@pytest.mark.parametrize("step", [1, -1], ids=["from source", "from target"])
async def test_no_key_moves_across_a_partition(step, one_way):
    async with Cluster() as cluster:
        source, target = fill(cluster)
        cluster.partition(*[[source], [target]][::step], one_way=one_way)
        with pytest.raises(RuntimeError, match="a partition separates"):
            await cluster.move_slots(SLOTS, target)
        assert source.run("DBSIZE") == len(KEYS)
        cluster.heal()
        await cluster.move_slots(SLOTS, target)
        assert target.run("DBSIZE") == len(KEYS)


async def test_the_target_of_an_open_migration_is_not_removed_with_its_keys():
    async with Cluster(replicas_per_primary=0) as cluster:
        fill(cluster)
        migration = await cluster.half_migrate(KEYS[0], await cluster.add_node())
        with pytest.raises(ValueError, match="keys of a half-migrated slot"):
            await cluster.remove_node(migration.target)
        await migration.finish()
        assert read_keys(cluster) == KEYS


async def test_a_node_counts_as_busy_until_its_start_has_loaded_all_keys():
    async with Cluster(replicas_per_primary=0) as cluster:
        node = cluster.primaries[0]
        node.kill()
        node.prepare()
        with pytest.raises(NodeBusyError, match="is loading"):
            move_steps.end_empty_imports(node, SLOTS)


@products
async def test_slots_move_back_and_forth_on_a_slow_bus(product):
    async with Cluster(replicas_per_primary=0, **product) as cluster:
        first, second, third = cluster.primaries
        fill(cluster)
        for node in cluster.primaries:
            node.faults.wire(wires="bus", latency_ms=30)
        for target in (second, first, third, second):
            await (await cluster.half_migrate(KEYS[0], target)).finish()
        await cluster.move_slots(SLOTS, third)
        cluster.heal()
        await cluster.wait_ready()
        assert third.run("DBSIZE") == len(KEYS)
