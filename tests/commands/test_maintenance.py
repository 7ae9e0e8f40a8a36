"""Maintenance notifications: their form, the operations that cause them, and the replacement of nodes."""

import asyncio
import contextlib
import re

import hiredis
import pytest

from pyredis_cluster import Cluster, Server, virtual_time
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from tests.support.inloop import peer

pytestmark = pytest.mark.level(2)

ENABLED = {"maint-notifications": True, "enable-fault-command": "yes"}
OK = b"+OK\r\n"
ON = ("CLIENT", "MAINT_NOTIFICATIONS", "ON")


@contextlib.asynccontextmanager
async def listener(node, endpoint_type="internal-ip"):
    async with peer(node.port) as client:
        await client.call("HELLO", "3")
        assert await client.call(*ON, "moving-endpoint-type", endpoint_type) == OK
        yield client


def decoded(frame):
    reader = hiredis.Reader(encoding="ascii")
    reader.feed(frame)
    return reader.gets()


async def notification(client):
    """The next notification, without its sequence number."""
    name, _, *details = decoded(await client.read())
    return [name, *details]


@virtual_time
async def test_it_is_off_by_default():
    async with Server() as node, peer(node.port) as client:
        assert (await client.call(*ON)).startswith(b"-ERR unknown subcommand 'MAINT_NOTIFICATIONS'")
        with pytest.raises(CommandError, match="maint-notifications yes"):
            await node.replace()
        with pytest.raises(ValueError, match="maint-notifications yes"):
            node.faults.notify("MIGRATED")


@pytest.mark.parametrize(
    "version", [{"redis-version": "6.2"}, {"redis-version": "8.6"}, {"valkey-version": "9.1"}]
)
@virtual_time
async def test_every_version_has_it(version):
    async with Server(config=ENABLED | version) as node, listener(node) as client:
        assert b"MAINT_NOTIFICATIONS" in await client.call("CLIENT", "HELP")
        assert node.faults.notify("MIGRATED") == 1


@virtual_time
async def test_frames():
    frames = {
        "MOVING 15 a:1": b">4 $6 MOVING :N :15 $3 a:1 ",
        "MIGRATING": b'>4 $9 MIGRATING :N :2 $5 ["1"] ',
        "MIGRATED": b'>3 $8 MIGRATED :N $5 ["1"] ',
        "failing_over 7": b'>4 $12 FAILING_OVER :N :7 $5 ["1"] ',
        "FAILED_OVER": b'>3 $11 FAILED_OVER :N $5 ["1"] ',
        "SMIGRATING 1,5-9": b">3 $10 SMIGRATING :N $5 1,5-9 ",
        "SMIGRATED a:1 b:2 5-9": b">3 $9 SMIGRATED :N *1 *3 $3 a:1 $3 b:2 $3 5-9 ",
    }
    numbers = []
    async with Server(config=ENABLED) as node, listener(node) as client:
        for words, expected in frames.items():
            assert node.run("FAULT", "NOTIFY", *words.split()) == 1
            frame = await client.read()
            assert re.sub(rb":\d+", b":N", frame, count=1).replace(b"\r\n", b" ") == expected
            numbers.append(decoded(frame)[1])
    assert numbers == sorted(set(numbers))
    assert numbers[-1] < 2**53


@virtual_time
async def test_endpoint_types():
    async with Server(config=ENABLED) as node:

        async def endpoint(kind):
            async with listener(node, kind) as client:
                node.faults.notify("MOVING", 3)
                return (await notification(client))[2]

        assert await endpoint("none") is None
        assert await endpoint("internal-ip") == node.address
        assert await endpoint("internal-fqdn") == f"localhost:{node.port}"
        node.run("CONFIG", "SET", "cluster-announce-hostname", "cache.test", "cluster-announce-port", 7)
        assert await endpoint("EXTERNAL-FQDN") == "cache.test:7"


@pytest.mark.parametrize("requests", ["CLIENT MAINT_NOTIFICATIONS OFF", "RESET,HELLO 3", "HELLO 2", "QUIT"])
@virtual_time
async def test_notifications_end(requests):
    async with Server(config=ENABLED) as node, listener(node) as client:
        for request in requests.split(","):
            await client.call(*request.split())
        assert node.faults.notify("MIGRATED") == 0


@virtual_time
async def test_a_late_subscriber_gets_the_last_completion_and_its_moving():
    async with Server(config=ENABLED) as node, peer(node.port) as early:
        await early.call("HELLO", "3")
        for words in ("MIGRATED", "FAILED_OVER", "MIGRATING", "MOVING 5"):
            node.faults.notify(*words.split())
        await early.call("MULTI")
        await early.call(*ON)
        assert await early.call("EXEC") == b"*1\r\n" + OK
        assert [(await notification(early))[0] for _ in range(2)] == ["FAILED_OVER", "MOVING"]
        async with listener(node) as late:
            assert (await notification(late))[0] == "FAILED_OVER"
            assert await late.is_silent()
        node.clear()
        async with listener(node) as next_test:
            assert await next_test.is_silent()


@virtual_time
async def test_refusals():
    refusals = {
        "CLIENT MAINT_NOTIFICATIONS ON": "need RESP3",
        "CLIENT MAINT_NOTIFICATIONS MAYBE": "syntax error",
        "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type": "syntax error",
        "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type dns": "one of internal-ip",
        "FAULT NOTIFY MOVING": "a notification is",
        "FAULT NOTIFY MOVING -1": "number of seconds",
        "FAULT NOTIFY MOVING 1 here": "an address is",
        "FAULT NOTIFY SMIGRATING 9-5": "out of range slot",
        "FAULT NOTIFY SMIGRATED a:1 b:2": "a notification is",
        "FAULT NODE 1 REPLACE GRACE 0": "GRACE takes",
        "FAULT NODE 1 REPLACE PAUSE": "syntax error",
    }
    async with Server(config=ENABLED) as node:
        for words, error in refusals.items():
            with pytest.raises(hiredis.ReplyError, match=error):
                node.run(*words.split())
        with pytest.raises(ValueError, match="whole number"):
            await node.replace(grace_s=0.5)


@virtual_time
async def test_failover_of_a_single_primary():
    async with Server(config=ENABLED) as node, Server() as replica, listener(node) as client:
        replica.run("REPLICAOF", node.host, node.port)
        await until(lambda: b"state=online" in node.run("INFO", "replication"), 30, "the replica is in sync")
        node.run("FAILOVER")
        assert await notification(client) == ["FAILING_OVER", 2, '["1"]']
        assert await notification(client) == ["FAILED_OVER", '["1"]']
        assert node.is_replica


@virtual_time
async def test_failover_in_a_cluster():
    async with Cluster(primaries=1, config=ENABLED) as cluster, listener(cluster.nodes[0]) as client:
        old, new = cluster.nodes
        await cluster.fail_over(new)
        shards = f'["{old.core.my_shard_id}"]'
        assert [await notification(client) for _ in range(4)] == [
            ["FAILING_OVER", 2, shards],
            ["FAILED_OVER", shards],
            ["SMIGRATING", "0-16383"],
            ["SMIGRATED", [[old.address, new.address, "0-16383"]]],
        ]


@virtual_time
async def test_finished_and_abandoned_slot_migrations():
    async with Cluster(primaries=2, replicas_per_primary=0, config=ENABLED) as cluster:
        source, target = cluster.nodes
        async with listener(source) as client:
            migration = await cluster.half_migrate(5, target)
            assert await notification(client) == ["SMIGRATING", "5"]
            await cluster.half_migrate(6, target)
            assert await notification(client) == ["SMIGRATING", "6"]
            await migration.finish()
            assert await notification(client) == ["SMIGRATED", [[source.address, target.address, "5"]]]
            source.run("CLUSTER", "SETSLOT", 6, "STABLE")
            assert await notification(client) == ["SMIGRATED", [[source.address, source.address, "6"]]]
            source.run("CLUSTER", "DELSLOTS", 7)
            assert await client.is_silent()


@pytest.mark.parametrize("version", [{"redis-version": "8.6"}, {"valkey-version": "9.1"}])
@virtual_time
async def test_atomic_slot_migration(version):
    async with Cluster(primaries=2, replicas_per_primary=0, config=ENABLED | version) as cluster:
        source, target = cluster.nodes
        await asyncio.sleep(10)  # nodes of Redis first agree on the secret for their internal connections
        target.faults.wire(latency_ms=50)
        async with listener(source) as client:
            if "redis-version" in version:
                target.run("CLUSTER", "MIGRATION", "IMPORT", 5, 9)
            else:
                source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 5, 9, "NODE", target.node_id)
            assert await notification(client) == ["SMIGRATING", "5-9"]
            assert cluster.node_for(5) is source
            assert await notification(client) == ["SMIGRATED", [[source.address, target.address, "5-9"]]]
            assert await client.is_silent(2)


@virtual_time
async def test_replacement_of_a_single_server():
    async with Server(config=ENABLED) as node, listener(node) as old, peer(node.port) as control:
        control.send(b"FAULT NODE %d REPLACE PAUSE 1000 GRACE 2\r\n" % node.port)
        assert (await notification(old))[0] == "MIGRATING"
        assert await old.call("SET", "key", "before") == OK
        assert await old.is_silent(0.55)
        old.send(b"SET key value\r\n")
        assert await old.is_silent(0.9)
        with pytest.raises(CommandError, match="already being replaced"):
            await node.replace()
        frames = [await old.read() for _ in range(3)]
        frames.remove(OK)
        assert [decoded(frame)[0] for frame in frames] == ["MIGRATED", "MOVING"]
        async with peer(node.port) as new:
            assert decoded(await control.read()) == ["port", node.port, "closed", 1]
            assert await old.read_to_end() == b""
            assert await new.call("GET", "key") == b"$5\r\nvalue\r\n"


@virtual_time
async def test_a_server_ends_during_its_replacement():
    async with Server(config=ENABLED) as node, listener(node) as client:
        replacement = asyncio.create_task(node.replace(pause_s=1))
        await notification(client)
        node.kill()
        with pytest.raises(RuntimeError, match="stopped while it was being replaced"):
            await replacement


@virtual_time
async def test_a_replacement_does_not_outlast_a_reset():
    server = Server(config=ENABLED)
    async with server as node:
        async with listener(node) as client:
            client.send(b"FAULT NODE %d REPLACE PAUSE 100\r\n" % node.port)
            await notification(client)
        await server.reset()
        async with listener(node) as client:
            assert await client.is_silent(2)


@virtual_time
async def test_replacement_in_a_cluster():
    async with Cluster(primaries=2, replicas_per_primary=0, config=ENABLED) as cluster:
        old, other = cluster.nodes
        async with listener(old) as client, peer(other.port) as control:
            reply = await control.call("FAULT", "NODE", old.port, "REPLACE", "GRACE", 1)
            new = cluster.nodes[0]
            assert decoded(reply) == ["port", new.port, "closed", 1]
            first, _, _, last = [await notification(client) for _ in range(4)]
            assert first == ["SMIGRATING", "0-8191"]
            assert last == ["SMIGRATED", [[old.address, new.address, "0-8191"]]]
            assert await client.read_to_end() == b""
        with pytest.raises(CommandError, match="only a primary with slots"):
            await cluster.replace_node(await cluster.add_node())


@virtual_time
async def test_all_nodes_are_replaced_and_the_cluster_is_reset():
    async with Cluster(primaries=2, config=ENABLED) as cluster:
        first_nodes = list(cluster.nodes)
        cluster.node_for("key").run("SET", "key", "value")
        for node in first_nodes:
            await cluster.replace_node(node)
        await cluster.wait_ready()
        assert not any(node.is_up for node in first_nodes)
        assert [node.is_replica for node in cluster.nodes] == [False, False, True, True]
        assert {len(node.core.state.nodes) for node in cluster.nodes} == {4}
        assert cluster.node_for("key").run("GET", "key") == b"value"
        await cluster.reset()
        assert cluster.nodes == first_nodes
