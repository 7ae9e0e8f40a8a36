"""The pauses between the retries of each kind of client are passed to the injector."""

import importlib
import inspect
from types import SimpleNamespace

import pytest
import redis

from pyredis_cluster.testing.finding.backoff import skip_backoff

pytestmark = pytest.mark.level(2)

PACKAGES = ["redis", "redis.asyncio", "valkey", "valkey.asyncio"]
# The blocking pipeline of valkey-py does not pause.
OF_CLUSTERS = [(each, False) for each in PACKAGES] + [(each, True) for each in PACKAGES if each != "valkey"]


async def done(result):
    return await result if inspect.isawaitable(result) else result


async def pauses_in(call):
    pauses = []
    with skip_backoff(SimpleNamespace(backoff_pauses=lambda seconds: pauses.append(seconds) or ())):
        await done(call())
    return pauses


@pytest.mark.parametrize(("package", "is_pipeline"), OF_CLUSTERS)
async def test_skip_backoff_intercepts_the_retry_pauses_of_cluster_clients_and_pipelines(
    redis_cluster, package, is_pipeline
):
    module, node = importlib.import_module(package), redis_cluster.node_for("key")
    client = await done(getattr(module, package.split(".")[0].title() + "Cluster")(node.host, node.port))
    node.faults.error("CLUSTERDOWN The cluster is down", commands=["SET"], times=2)
    try:
        call = client.pipeline().set("key", 1).execute if is_pipeline else lambda: client.set("key", 1)
        assert await pauses_in(call)
        assert node.run("GET", "key") == b"1"
    finally:
        await done(getattr(client, "aclose", client.close)())


@pytest.mark.skipif(redis.VERSION < (8, 2), reason="older versions refresh after each error")
@pytest.mark.parametrize("package", ["redis", "redis.asyncio"])
async def test_a_cluster_client_finds_the_new_primary_although_its_pauses_are_skipped(redis_cluster, package):
    module = importlib.import_module(package)
    retry = module.retry.Retry(redis.backoff.ConstantBackoff(60), 3)
    client = module.RedisCluster.from_url(redis_cluster.url, retry=retry, topology_refresh_min_interval=60)
    try:
        await done(client.get("key"))
        (replica,) = redis_cluster.replicas_for("key")
        redis_cluster.node_for("key").kill()
        redis_cluster.fail_over(replica, force=True)
        redis_cluster.clock.advance(30)
        assert await pauses_in(lambda: client.set("key", 1))
        assert replica.run("GET", "key") == b"1"
    finally:
        await done(getattr(client, "aclose", client.close)())


@pytest.mark.parametrize("package", PACKAGES)
async def test_skip_backoff_intercepts_the_retry_pauses_of_sentinel_clients(redis_sentinel, package):
    module, library = importlib.import_module(package), importlib.import_module(package.split(".")[0])
    retry = module.retry.Retry(library.backoff.ConstantBackoff(4), 1)
    sentinel = module.Sentinel(redis_sentinel.sentinel_addresses)
    client = sentinel.master_for(
        redis_sentinel.master_name, retry=retry, retry_on_error=[library.ConnectionError]
    )
    redis_sentinel.primary.faults.close(commands=["SET"], times=1)
    try:
        assert await pauses_in(lambda: client.set("key", 1)) == [4]
    finally:
        for each in (client, *sentinel.sentinels):
            await done(each.connection_pool.disconnect())
