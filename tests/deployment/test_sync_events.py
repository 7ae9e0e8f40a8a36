"""The timeline shows a replica's full syncs, and the keys that it loses in them."""

import pytest

from pyredis_cluster import SentinelGroup

pytestmark = pytest.mark.level(2)


@pytest.mark.parametrize("diskless_load", ["disabled", "swapdb"])
def test_a_lost_key_is_named_although_the_number_of_keys_stays_the_same(diskless_load):
    with SentinelGroup(replicas=1, sentinels=0, config={"repl-diskless-load": diskless_load}) as group:
        primary, (replica,) = group.primary, group.replicas
        primary.run("SET", "kept", 1)
        group.wait_ready()
        replica.run("REPLICAOF", "NO", "ONE")
        replica.run("SET", "lost\n", 1)
        primary.run("SET", "new", 1)
        replica.run("REPLICAOF", primary.host, primary.port)
        group.wait_ready()
        assert [event.what for event in replica.events[-3:]] == [
            "begins a full sync",
            "has 2 key(s) after a full sync",
            r'loses 1 key(s) in a full sync, such as "lost\n"',
        ]
