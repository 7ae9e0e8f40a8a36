"""A planned failover does not wait for replicas that cannot sync until they are upgraded."""

import pytest

from pyredis_cluster import Cluster, SentinelGroup
from tests.deployment.drivers import ByFault, ask
from tests.support.up import up_with_faults

pytestmark = pytest.mark.level(2)

SAVING = {"save": "3600 1"}


def test_the_old_primary_syncs_only_after_its_upgrade():
    with SentinelGroup(replicas=1, redis_version="7.2", config=SAVING) as group:
        old, new = group.servers
        old.run("SET", "cart", "3 apples")
        new.restart(redis_version="8.6")
        group.wait_ready()
        group.fail_over()
        assert group.primary is new
        assert old.client().info()["master_port"] == new.port
        old.restart(redis_version="8.6")
        group.wait_ready()
        assert old.run("GET", "cart") == b"3 apples"


@pytest.mark.parametrize(
    "shape",
    [{"sentinels": 3}, {"sentinels": 0}, {"sentinels": 0, "endpoint": True}],
    ids=["sentinels", "plain", "endpoint"],
)
def test_all_replicas_follow_although_two_are_too_old(shape):
    with SentinelGroup(replicas=3, redis_version="8.6", **shape) as group:
        first, second, *too_old = group.servers
        for replica in too_old:
            replica.restart(redis_version="7.2", lose_files=True, config={"replica-priority": 0})
        group.fail_over(limit_s=30)
        assert group.primary is second
        for replica in (first, *too_old):
            assert replica.client().info()["master_port"] == second.port
        with pytest.raises(TimeoutError):
            group.wait_ready(limit_s=0.05)


def test_a_replica_to_which_valkey_cannot_send_its_data_is_not_waited_for():
    with SentinelGroup(replicas=2, sentinels=0, valkey_version="9.1") as group:
        first, second, too_old = group.servers
        first.run("HSETEX", "hash", "EX", 1000, "FIELDS", 1, "field", "value")
        too_old.restart(redis_version="7.2", lose_files=True)
        group.fail_over(limit_s=30)
        assert group.primary is second


def test_a_shard_fails_over_although_a_replica_is_too_old():
    with Cluster(redis_version="8.6") as cluster:
        replica = cluster.replicas_for(0)[0]
        cluster.add_node(replica_of=cluster.node_for(0), redis_version="7.2")
        cluster.fail_over(replica, limit_s=30)
        assert cluster.node_for(0) is replica


@pytest.mark.level(3)
@pytest.mark.parametrize("hosting", [[], ["--processes"]], ids=["local", "processes"])
def test_fault_failover_ends_before_the_old_primary_is_upgraded(hosting, tmp_path):
    options = "--sentinels", "1", "--replicas", "1", "--save", "3600 1", *hosting
    with up_with_faults(tmp_path, *options) as (_, ports):
        old, new, _ = ports
        group = ByFault(ports)
        ask(old, "SET", "cart", "3 apples")
        group.restart(new, "8.6")
        group.wait()
        group.fail_over(None)
        group.port = new
        group.restart(old, "8.6")
        group.wait()
        assert ask(new, "SET", "order", 1) == b"OK"
        assert ask(old, "GET", "cart") == b"3 apples"


@pytest.mark.level(2)
def test_sentinels_do_not_disconnect_the_client_that_has_asked_redis_6_2_for_the_failover():
    with SentinelGroup(redis_version="6.2", config={"enable-fault-command": True}) as group:
        assert ask(group.primary.port, "FAULT", "FAILOVER") == b"OK"
