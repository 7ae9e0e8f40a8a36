"""In a planned failover, the sentinel chooses by the present state of the replicas, not by its last INFO."""

import pytest

from pyredis_cluster import SentinelGroup
from tests.deployment.drivers import ByFault, ask
from tests.support.up import up_with_faults

pytestmark = pytest.mark.level(2)


def slow_down_info(sentinel_port):
    """Keep a sentinel from learning of a change by chance."""
    ask(sentinel_port, "SENTINEL", "DEBUG", "info-period", 600_000)


def make_favourite(group, replica):
    """Give `replica` the best priority, in a way that the sentinel has noticed when this returns."""
    replica.restart(config={"replica-priority": 1})
    group.wait_ready()
    slow_down_info(group.sentinels[0].port)


@pytest.mark.parametrize("priority", [0, 200])
def test_a_priority_that_was_just_set_counts(priority):
    with SentinelGroup(replicas=2, sentinels=1) as group:
        _, other, favourite = group.servers
        make_favourite(group, favourite)
        # Without a delay, an INFO reply often arrives between SENTINEL FAILOVER and the choice.
        favourite.faults.wire(latency_ms=40)
        favourite.run("CONFIG", "SET", "replica-priority", priority)
        group.fail_over()
        assert group.primary is other


def test_a_replica_that_has_just_lost_its_data_is_not_promoted():
    with SentinelGroup(replicas=2, sentinels=1, redis_version="8.6") as group:
        old, other, favourite = group.servers
        old.run("SET", "cart", "3 apples")
        make_favourite(group, favourite)
        favourite.restart(redis_version="7.2", lose_files=True, config={"replica-priority": 100})
        group.fail_over()
        assert group.primary is other
        assert other.run("GET", "cart") == b"3 apples"


def test_a_replica_that_was_just_killed_is_not_promoted():
    with SentinelGroup(replicas=2, sentinels=1) as group:
        _, other, favourite = group.servers
        make_favourite(group, favourite)
        favourite.kill()
        group.fail_over()
        assert group.primary is other


def test_a_replica_that_was_just_added_can_be_promoted():
    with SentinelGroup(replicas=1, sentinels=1) as group:
        slow_down_info(group.sentinels[0].port)
        group.primary.run("SET", "cart", "3 apples")
        new = group.add_node(config={"replica-priority": 1})
        group.fail_over()
        assert group.primary is new
        assert new.run("GET", "cart") == b"3 apples"


@pytest.mark.level(3)
@pytest.mark.parametrize("hosting", [[], ["--processes"]], ids=["local", "processes"])
def test_fault_failover_uses_a_priority_that_was_just_set(hosting, tmp_path):
    options = "--sentinels", "1", "--replicas", "2", "--replica-priority", "0", *hosting
    with up_with_faults(tmp_path, *options) as (_, ports):
        _, _, favourite, sentinel = ports
        group = ByFault(ports)
        group.wait()
        slow_down_info(sentinel)
        ask(favourite, "CONFIG", "SET", "replica-priority", 1)
        group.fail_over(None)
        assert ask(favourite, "ROLE")[0] == b"master"
