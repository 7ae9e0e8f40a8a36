"""Administrative commands lose no keys in clusters of Valkey 9, which can have more than one database."""

from __future__ import annotations

import pytest
import redis

from pyredis_cluster.protocol.slots import key_slot
from tests.support.administration import ours, ours_as_json, spares
from tests.support.cluster_programs import is_ok, until
from tests.support.nodes import program
from tests.support.servers import VALKEY_9_1, running

pytestmark = pytest.mark.real_server

DATABASES = (0, 1, 3)
MOVED = range(5461, 5481)
"""The first slots of the second of three primaries, which `reshard` moves first."""
KEYS = [key for key in map(str, range(200_000)) if key_slot(key.encode()) in MOVED][:30]


def clients(cluster, database):
    return [redis.Redis(port=server.port, db=database) for server in cluster.servers]


def found(cluster):
    """The keys on all nodes, by database. A key that exists on two nodes is listed twice."""
    return {
        database: sorted(key.decode() for client in clients(cluster, database) for key in client.scan_iter())
        for database in DATABASES
    }


@pytest.mark.parametrize("name", [VALKEY_9_1, "ours-valkey-9.1"])
def test_keys_of_all_databases_are_kept(name):
    expected = dict.fromkeys(DATABASES, sorted(KEYS))
    with spares(program(name), 3, "--cluster-databases", "4") as cluster:
        addresses = [cluster.address(number) for number in range(3)]
        cluster.call(0, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        until(lambda: is_ok(cluster.servers[0]))
        with redis.Redis(port=cluster.servers[0].port, db=3) as client:
            client.set("k", "v")
            printed = ours("create", *addresses, "--cluster-yes")
            assert "contains some key in database 3" in printed.out + printed.err
            client.delete("k")
        cluster.call(0, "CLUSTER", "FLUSHSLOTS")
        assert ours("create", *addresses, "--cluster-yes").code == 0
        until(lambda: all(map(is_ok, cluster.servers)))
        for database in DATABASES:
            for key in KEYS:
                clients(cluster, database)[1].set(key, database)
        assert found(cluster) == expected

        words = (
            "--cluster-from",
            cluster.node_id(1),
            "--cluster-to",
            cluster.node_id(2),
            "--cluster-slots",
            20,
        )
        assert ours("reshard", addresses[0], *words, "--cluster-yes").code == 0
        assert [client.dbsize() for client in clients(cluster, 3)] == [0, 0, len(KEYS)]
        assert found(cluster) == expected
        assert ours_as_json("info", addresses[0])["keys"] == len(DATABASES) * len(KEYS)

        # Leave a slot half-moved, with keys of different databases on two nodes, for `fix` to repair.
        slot = key_slot(KEYS[0].encode())
        cluster.call(0, "CLUSTER", "SETSLOT", slot, "IMPORTING", cluster.node_id(2))
        cluster.call(2, "CLUSTER", "SETSLOT", slot, "MIGRATING", cluster.node_id(0))
        assert clients(cluster, 1)[2].migrate("127.0.0.1", cluster.servers[0].port, KEYS[0], 1, 5000) == b"OK"
        assert ours("fix", addresses[0]).code == 0
        assert found(cluster) == expected

        assert ours("rebalance", addresses[0], "--cluster-threshold", 0).code == 0
        assert found(cluster) == expected

        with running(program(name)) as source:
            for database in (3, 9):
                with redis.Redis(port=source.port, db=database) as client:
                    client.set("imported", "v")
            printed = ours("import", addresses[0], "--cluster-from", f"127.0.0.1:{source.port}")
        assert "are not imported: DB 9" in printed.out
        assert found(cluster) == expected | {3: [*expected[3], "imported"]}
