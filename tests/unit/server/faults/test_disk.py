"""FAULT DISKFULL."""

import pytest
import redis

from pyredis_cluster import SentinelGroup, Server
from tests.support.program import wait_until
from tests.support.wire import ConnectionClosedError, RawClient

SAVES = {"save": "3600 1"}
AOF = {"appendonly": "yes"}


def save_in_background(client):
    client.bgsave()
    wait_until(lambda: not client.info()["rdb_bgsave_in_progress"])
    return client.info()["rdb_last_bgsave_status"]


@pytest.mark.redis_server(config={**SAVES, "enable-fault-command": "yes"})
def test_writes_are_refused_from_a_failed_save_until_a_successful_one(redis_server):
    client = redis_server.client()
    number = client.execute_command("FAULT", "DISKFULL")
    assert redis_server.faults.active == {number: {b"disk": b"full", b"hits": 0}}
    assert client.set("a", 1)
    assert save_in_background(client) == "err"
    redis_server.faults.heal(number)
    for request in [("SET", "a", 2), ("PING",), ("EVAL", "redis.call('del', 'a')", 0)]:
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.execute_command(*request)
    assert save_in_background(client) == "ok"
    assert client.set("a", 2)


@pytest.mark.redis_server(config=AOF)
def test_an_open_aof_fails_and_catches_up_after_healing(redis_server):
    client = redis_server.client()
    redis_server.faults.disk_full()
    client.set("a", 1)
    wait_until(lambda: client.info()["aof_last_write_status"] == "err")
    with pytest.raises(redis.ResponseError, match=r"MISCONF .* No space left on device"):
        client.set("a", 2)
    redis_server.faults.heal()
    redis_server.clock.advance(2)
    wait_until(lambda: client.info()["aof_last_write_status"] == "ok")
    redis_server.kill()
    redis_server.start()
    assert redis_server.run("GET", "a") == b"1"


def test_the_disk_is_full_until_its_last_fault_is_healed(redis_server):
    first = redis_server.faults.disk_full()
    redis_server.faults.disk_full()
    redis_server.faults.heal(first)
    assert save_in_background(redis_server.client()) == "err"
    redis_server.reset()
    assert redis_server.client().info()["rdb_last_bgsave_status"] == "ok"


@pytest.mark.parametrize("config", [SAVES, AOF], ids=["rdb", "aof"])
def test_a_6_2_replica_keeps_serving_until_it_is_promoted(config):
    with SentinelGroup(replicas=1, sentinels=0, redis_version="6.2", config=config) as group:
        primary, replica = group.servers
        client = replica.client()
        wait_until(lambda: not client.info()["aof_rewrite_in_progress"])
        replica.faults.disk_full()
        primary.run("SET", "a", 1)
        if config is SAVES:
            assert save_in_background(client) == "err"
        else:
            wait_until(lambda: client.info()["aof_last_write_status"] == "err")
        primary.run("SET", "a", 2)
        wait_until(lambda: client.get("a") == b"2")
        assert client.ping()
        with pytest.raises(redis.ReadOnlyError):
            client.set("b", 1)
        client.config_set("replica-read-only", "no")
        assert client.set("b", 1)
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.eval("redis.call('del', 'b')", 0)
        client.replicaof("NO", "ONE")
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.ping()


@pytest.mark.parametrize("version", [{"redis_version": "7.0"}, {"valkey_version": "9.1"}], ids=str)
def test_a_later_replica_exits_at_the_next_write_of_its_primary(version):
    with SentinelGroup(replicas=1, sentinels=0, config=SAVES, **version) as group:
        primary, replica = group.servers
        replica.faults.disk_full()
        assert save_in_background(replica.client()) == "err"
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            replica.client().ping()
        primary.run("SET", "a", 1)
        wait_until(lambda: not replica.is_up)


def test_a_cluster_node_exits_if_it_cannot_write_nodes_conf(redis_cluster):
    node = redis_cluster.nodes[0]
    node.faults.disk_full()
    with RawClient(node.port) as client, pytest.raises(ConnectionClosedError):
        client.call("CLUSTER", "DELSLOTS", 0)
    wait_until(lambda: not node.is_up)
    redis_cluster.reset()
    assert node.run("CLUSTER", "SAVECONFIG") == b"OK"


def test_a_folder_keeps_its_files_and_gets_the_last_writes(tmp_path):
    def files():
        return {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}

    with Server(config={**AOF, "dir": str(tmp_path)}) as server:
        server.run("SAVE")
        before = files()
        server.faults.disk_full()
        server.run("SET", "a", 1)
        assert save_in_background(server.client()) == "err"
        assert files() == before
    with Server(config={**AOF, "dir": str(tmp_path)}) as server:
        assert server.run("GET", "a") == b"1"
