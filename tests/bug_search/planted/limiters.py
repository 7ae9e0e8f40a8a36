"""Rate limiters."""

import contextlib

import redis

from tests.bug_search.planted import planted

COUNT = "redis.call('ZADD', KEYS[1], 0, ARGV[1]) return redis.call('ZCARD', KEYS[1])"


def count_then_expire(client):
    if client.incr("hits:ann") == 1:
        client.expire("hits:ann", 60)


def expire_then_count(client):
    client.pipeline().set("hits:ann", 0, nx=True, ex=60).incr("hits:ann").execute()


@planted("lost_request", count_then_expire, expire_then_count, fixture="redis_server")
def limiter_that_fails_open(servers, count):
    with contextlib.suppress(redis.ConnectionError):
        count(servers.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)))
    assert servers.run("TTL", "hits:ann") != -1, "ann is limited for ever"


def load_once(client):
    sha = client.script_load(COUNT)
    return lambda request: client.evalsha(sha, 1, "window", request)


def send_each_time(client):
    return lambda request: client.eval(COUNT, 1, "window", request)


@planted("kill", load_once, send_each_time)
def script_cache(servers, prepare):
    assert prepare(servers.client())("request:1") == 1


def windows_apart(user):
    return f"second:{user}", f"minute:{user}"


def windows_together(user):
    return f"second:{{{user}}}", f"minute:{{{user}}}"


@planted("cross_slot", windows_apart, windows_together)
def two_windows(servers, keys_of):
    script = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}"
    assert servers.client().eval(script, 2, *keys_of("ann")) == [1, 1]


def queue_registered_script(client, pipeline):
    client.register_script(COUNT)(keys=["hits:ann"], args=["now"], client=pipeline)


def queue_source_of_script(client, pipeline):
    pipeline.execute_command("EVAL", COUNT, 1, "hits:ann", "now")


@planted("pipelined_command", queue_registered_script, queue_source_of_script)
def count_and_expire_together(servers, queue_script):
    client = servers.client()
    pipeline = client.pipeline()
    queue_script(client, pipeline)
    assert pipeline.expire("hits:ann", 60).execute() == [1, True]


def one_tag(user):
    return f"{{limits}}:{user}"


def tag_of_user(user):
    return f"limits:{{{user}}}"


@planted("hot_slot", one_tag, tag_of_user)
def many_users(servers, key_of):
    client = servers.client()
    assert all(client.incr(key_of(user)) == 1 for user in range(30))


def count_if_it_exists(client):
    return client.incr("hits:ann") if client.exists("hits:ann") else client.set("hits:ann", 1, ex=60)


@planted("expiry", count_if_it_exists, expire_then_count, "SET hits:ann 1 EX 60", fixture="redis_server")
def window_that_ends_in_between(servers, count):
    count(servers.client())
    assert servers.run("TTL", "hits:ann") != -1, "ann is limited for ever"
