"""Each kind of client with the oldest redis-py that the package allows. `.ci/pythons` runs these tests."""

import subprocess
import sys

import pytest
import redis


def test_the_installed_redis_py_is_older_than_version_5():
    assert redis.VERSION < (5,)


@pytest.mark.asyncio
async def test_async_clients_run_commands_on_the_server_cluster_and_sentinel_fixtures(
    async_redis_server, async_redis_cluster, async_redis_sentinel
):
    for servers in (async_redis_server, async_redis_cluster, async_redis_sentinel):
        async with servers.client() as client:
            assert await client.incr("n") == 1


def test_a_cluster_client_follows_a_migration_and_a_failover(redis_cluster):
    client = redis_cluster.client()
    client.set("key", "value")
    migration = redis_cluster.half_migrate("key", moved=1)
    with pytest.raises(redis.exceptions.AskError):
        migration.source.client().get("key")
    migration.finish()
    redis_cluster.fail_over(redis_cluster.replicas_for("key")[0])
    assert client.get("key") == b"value"


def test_each_new_cluster_client_routes_a_command_by_its_key(redis_cluster):
    for count in (1, 2, 3):
        assert redis_cluster.client().incr("n") == count


@pytest.mark.redis_cluster(config={"requirepass": "secret"}, tls=True)
def test_the_cluster_check_command_reports_all_slots_covered_with_tls_and_a_password(redis_cluster):
    node = redis_cluster.nodes[0]
    files = node.certificates
    tls = "--tls", "--cacert", files.ca, "--cert", files.client, "--key", files.client_key
    check = sys.executable, "-m", "pyredis_cluster", "cluster", "check", node.address, "-a", "secret", *tls
    assert "All 16384 slots covered" in subprocess.check_output(check, text=True)
