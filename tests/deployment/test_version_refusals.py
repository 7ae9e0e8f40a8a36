"""A rehearsed change of version fails where it would in production, and the error names both versions."""

import pytest
import redis

from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.errors import StartError
from tests.support.program import wait_until


def wait_for_reason(group, reason):
    def is_given():
        with pytest.raises(TimeoutError) as caught:
            group.wait_ready(limit_s=0.05)
        return reason in str(caught.value)

    wait_until(is_given)


@pytest.mark.parametrize("config", [{"save": "3600 1"}, {"appendonly": "yes"}], ids=["rdb", "aof"])
def test_a_refused_rollback_keeps_the_data(config):
    with Server(redis_version="7.4", config=config) as server:
        server.run("SET", "a", 1)
        with pytest.raises(StartError, match=r"Redis 7\.2 cannot read the data of Redis 7\.4"):
            server.restart(redis_version="7.2")
        server.start(redis_version="7.4")
        assert server.run("GET", "a") == b"1"


def test_the_wait_names_both_versions_of_a_refused_sync():
    with Cluster(redis_version="7.4", replicas_per_primary=0) as cluster:
        cluster.add_node(replica_of=cluster.primaries[0], redis_version="7.2")
        wait_for_reason(cluster, "Redis 7.2 cannot read the data of Redis 7.4")


def test_valkey_syncs_an_old_replica_only_without_expiring_fields():
    with SentinelGroup(valkey_version="9.1") as group:
        group.primary.run("HSETEX", "hash", "EX", 1000, "FIELDS", 1, "field", "value")
        replica = group.replicas[0]
        replica.restart(redis_version="7.2", lose_files=True)
        wait_for_reason(group, "Valkey 9.1 cannot send hashes with expiring fields to Redis 7.2")
        group.primary.run("HPERSIST", "hash", "FIELDS", 1, "field")
        group.wait_ready()
        assert replica.run("HGET", "hash", "field") == b"value"


def test_keys_do_not_migrate_to_an_older_version():
    with Cluster(replicas_per_primary=0) as cluster:
        node = cluster.primaries[0]
        node.restart(redis_version="7.4")
        cluster.wait_ready()
        node.run("SET", "b", 1)
        with pytest.raises(redis.ResponseError, match="DUMP payload version"):
            cluster.move_slots([key_slot(b"b")], cluster.primaries[1])
        assert node.run("GET", "b") == b"1"
