"""Locks."""

from tests.bug_search.planted import planted
from tests.bug_search.planted.durable import durably


def acquire(client, token):
    return bool(client.set("lock", token, nx=True, ex=600))


def acquire_or_recognise(client, token):
    return acquire(client, token) or client.get("lock") == token.encode()


@planted("lost_reply", acquire, acquire_or_recognise)
def free_lock(servers, acquire):
    assert acquire(servers.client(), "ann")


def acquire_durably(client, token):
    durably(client, "HSETNX", "lock", "owner", token)
    return client.hget("lock", "owner") == token.encode()


def acquire_on_primary(client, token):
    return client.hsetnx("lock", "owner", token) or client.hget("lock", "owner") == token.encode()


@planted("lost_write", acquire_on_primary, acquire_durably)
def two_owners(servers, acquire):
    client = servers.client()
    assert [acquire(client, "ann"), acquire(client, "bob")] == [True, False]


def release(client, token):
    client.delete("lock")


def release_own(client, token):
    client.eval(
        "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end", 1, "lock", token
    )


@planted("kill", release, release_own, "SET lock ann EX 10")
def lease_shorter_than_a_failover(servers, release):
    client = servers.client()
    client.set("lock", "bob", nx=True, ex=600)
    has_bob = client.get("lock") == b"bob"
    release(client, "ann")
    assert not has_bob or client.get("lock") == b"bob"


def library_for_one_server():
    return "flags={'no-cluster'},"


def library_for_any_server():
    return ""


@planted("standalone_only", library_for_one_server, library_for_any_server)
def fencing_token(servers, flags):
    callback = "function(keys) return redis.call('INCR', keys[1]) end"
    function = f"redis.register_function{{function_name='fence', {flags()} callback={callback}}}"
    servers.run("FUNCTION", "LOAD", f"#!lua name=locks\n{function}")
    assert servers.client().fcall("fence", 1, "fence") == 1


def wait_for_event(subscription):
    subscription.subscribe("__keyevent@0__:del")


def wait_for_message(subscription):
    subscription.subscribe("unlocked")


@planted(
    "keyspace_events",
    wait_for_event,
    wait_for_message,
    "CONFIG SET notify-keyspace-events Eg",
    "SET lock ann",
)
def waiting_for_a_lock(servers, subscribe):
    client = servers.client()
    with client.pubsub() as subscription:
        subscribe(subscription)
        assert subscription.get_message(timeout=5)["type"] == "subscribe"
        client.delete("lock")
        client.publish("unlocked", "lock")
        assert subscription.get_message(timeout=5)["data"] == b"lock"
