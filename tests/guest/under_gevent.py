"""A user's tests of a Django project after `monkey.patch_all()`. `test_guest.py` runs them."""

from __future__ import annotations

import asyncio

import gevent
import pytest
from gevent import monkey
from redis.asyncio import Redis

from pyredis_cluster import Server


def test_gevent_has_patched_threading():
    assert monkey.is_module_patched("threading")


@pytest.mark.django_db
def test_the_django_orm_runs_a_query_while_a_server_runs_under_gevent(redis_server):
    from django.contrib.contenttypes.models import ContentType

    assert ContentType.objects.count() == 1


def test_an_asyncio_client_reaches_the_server_under_gevent(redis_server):
    async def ping():
        async with Redis.from_url(redis_server.url) as client:
            return await client.ping()

    assert asyncio.run(ping())


def test_other_greenlets_run_during_a_failover(redis_cluster):
    other = gevent.spawn(lambda: "ran")
    redis_cluster.fail_over(redis_cluster.replicas[0])
    assert other.value == "ran"


def test_concurrent_greenlets_lose_no_increment(redis_server):
    def work():
        with redis_server.client() as client:
            for _ in range(50):
                redis_server.run("INCR", "count")
                client.eval("return redis.call('INCR', 'count')", 0)

    gevent.joinall([gevent.spawn(work) for _ in range(10)], raise_error=True)
    assert redis_server.run("GET", "count") == b"1000"


def test_a_tls_server_keeps_its_aof_data_across_a_restart_under_gevent(tmp_path):
    config = {"dir": tmp_path, "appendonly": True, "appendfsync": "everysec"}
    with Server(config=config, tls=True) as server, server.client() as client:
        client.set("key", "value")
        assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
        server.restart()
        assert server.run("GET", "key") == b"value"
