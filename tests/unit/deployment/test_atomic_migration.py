"""`move_slots` and `half_migrate` with `atomic=True`."""

import pytest

from pyredis_cluster import Cluster
from pyredis_cluster.protocol.errors import CommandError

products = pytest.mark.parametrize("product", [{"valkey_version": "9.0"}, {"redis_version": "8.4"}], ids=str)


@products
@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.level(2)
async def test_an_atomic_migration_moves_the_slots_and_keys_of_several_primaries(product, tls):
    config = {"requirepass": "secret"}
    async with Cluster(replicas_per_primary=0, config=config, tls=tls, **product) as cluster:
        target = cluster.node_for("a")
        for key in "bc":
            cluster.node_for(key).run("SET", key, key * 2_000_000)
        await cluster.move_slots(range(3000, 16384), target, atomic=True)
        assert len(cluster.primaries) == 2  # a primary that has lost its last slot becomes a replica
        async with target.client() as client:
            assert [await client.strlen(key) for key in "bc"] == [2_000_000] * 2


@products
async def test_a_failed_atomic_migration_raises_command_error_and_a_reset_clears_its_status(product):
    async with Cluster(primaries=2, replicas_per_primary=0, **product) as cluster:
        migration = await cluster.half_migrate("b", atomic=True)
        migration.target.run("FLUSHALL")
        with pytest.raises(CommandError, match="the slot migration has failed"):
            await migration.finish()
        assert cluster.node_for("b") is migration.source
        await cluster.reset()
        assert migration.source.server.slot_migrations.status() == []


async def test_an_atomic_migration_raises_value_error_before_redis_8_4():
    async with Cluster(primaries=2, replicas_per_primary=0) as cluster:
        with pytest.raises(ValueError, match=r"needs Redis 8\.4"):
            await cluster.half_migrate("b", atomic=True)
