"""Job queues."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import redis.asyncio

from tests.bug_search.planted import planted
from tests.bug_search.planted.durable import persistently


def take(client):
    job = client.blpop("{mail}:waiting", timeout=0.2)
    return job and job[1]


def take_into_list(client):
    client.blmove("{mail}:waiting", "{mail}:active", 0.2)
    return client.lindex("{mail}:active", 0)


@planted("lost_reply", take, take_into_list, "RPUSH {mail}:waiting welcome")
def worker_in_a_thread(servers, take):
    with ThreadPoolExecutor() as threads:
        assert threads.submit(take, servers.client()).result() == b"welcome"


async def push(client, job):
    await client.rpush("jobs", job)
    return await client.llen("jobs")


async def add_once(client, job):
    await client.zadd("jobs", {job: 1}, nx=True)
    return await client.zcard("jobs")


@planted("lost_reply", push, add_once)
def asynchronous_producer(servers, enqueue):
    async def produce():
        async with redis.asyncio.RedisCluster.from_url(servers.url) as client:
            return await enqueue(client, "invoice:7")

    assert asyncio.run(produce()) == 1


def ask_once(servers):
    return redis.Redis(*servers.sentinel_client().discover_master("mymaster"))


def ask_for_each_connection(servers):
    return servers.client()


@planted("failover", ask_once, ask_for_each_connection, fixture="redis_sentinel")
def scheduler(servers, connect):
    with connect(servers) as client:
        persistently(client.zadd, "due", {"report": 900})
        assert persistently(client.zcard, "due") == 1


def claim_across_slots(client):
    client.rpush("waiting", "welcome")
    return client.lmove("waiting", "active")


def claim_within_slot(client):
    client.rpush("{mail}:waiting", "welcome")
    return client.lmove("{mail}:waiting", "{mail}:active")


@planted("cross_slot", claim_across_slots, claim_within_slot)
def reliable_queue(servers, claim):
    assert claim(servers.client()) == b"welcome"


def start_by_id(client):
    return client.eval("return redis.call('HSET', 'job:' .. redis.call('LPOP', KEYS[1]), 'at', 1)", 1, "jobs")


def start_in_slot(client):
    script = "return redis.call('HSET', KEYS[2], redis.call('LPOP', KEYS[1]), 1)"
    return client.eval(script, 2, "jobs", "{jobs}:started")


@planted("undeclared_key", start_by_id, start_in_slot, "RPUSH jobs 17")
def job_state(servers, start):
    assert start(servers.client()) == 1


def next_by_pattern(client):
    client.pipeline(transaction=False).sadd("jobs", 1, 2).set("rank:1", 9).set("rank:2", 3).execute()
    return client.sort("jobs", by="rank:*")[0]


def next_by_score(client):
    client.zadd("jobs", {1: 9, 2: 3})
    return client.zrange("jobs", 0, 0)[0]


@planted("sort_pattern", next_by_pattern, next_by_score)
def priorities(servers, next_job):
    assert next_job(servers.client()) == b"2"
