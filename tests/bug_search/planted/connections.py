"""Code that keeps a connection, or makes a new one."""

import contextlib
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.bug_search.planted import kept_by, planted

NO_RETRY = {"retry": Retry(NoBackoff(), 0)}
TIMEOUT_S = 0.6
FAILURES = (redis.ConnectionError, redis.TimeoutError)


def again(work, errors, times):
    """Call `work` until it raises none of these errors, with short pauses."""
    for _ in range(times - 1):
        with contextlib.suppress(errors):
            return work()
        time.sleep(0.02)
    return work()


def reconnect(subscription):
    subscription.connection.disconnect()
    subscription.channels.clear()
    subscription.connection.connect()


def resubscribe(subscription):
    reconnect(subscription)
    subscription.subscribe("news")


@planted("restart", reconnect, resubscribe, fixture="redis_server")
def subscriber(servers, recover):
    publisher = servers.client(**NO_RETRY)

    def hears():
        again(lambda: publisher.publish("news", "hello"), FAILURES, 50)
        try:
            return (subscription.get_message(timeout=TIMEOUT_S) or {}).get("data") == b"hello"
        except redis.ConnectionError:
            recover(subscription)
            return False

    with servers.client(**NO_RETRY).pubsub() as subscription:
        subscription.subscribe("news")
        assert any(hears() for _ in range(8))


def three_attempts():
    return 3


def many_attempts():
    return 1000


@planted("outage", three_attempts, many_attempts, "RPUSH jobs mail", fixture="redis_server")
def worker_that_gives_up(servers, attempts):
    client = servers.client(**NO_RETRY)
    done = []
    with contextlib.suppress(*FAILURES):  # The worker ends without a word.
        done.append(again(lambda: client.blpop("jobs", 1), FAILURES, attempts()))
    assert done == [(b"jobs", b"mail")]


def route(servers, refreshes_after):
    """Write a key as a small cluster client does, which asks for the slots again after these errors."""
    seed, known = servers.node_for("b").client(), kept_by(servers)

    def write():
        if not known:
            host, port, *_ = next(
                each[2] for each in seed.execute_command("CLUSTER", "SLOTS") if each[1] == 16383
            )
            options = {"socket_timeout": TIMEOUT_S, "socket_connect_timeout": TIMEOUT_S, **NO_RETRY}
            known["owner"] = redis.Redis(host.decode(), port, **options)
        try:
            known["owner"].set("a", 1)
        except refreshes_after:
            known.pop("owner").close()
            raise

    again(write, (*FAILURES, redis.ResponseError), 6)


@planted("dead", redis.ResponseError, FAILURES)
def refresh_only_after_moved(servers, refreshes_after):
    route(servers, refreshes_after)


@planted("frozen", (redis.ResponseError, redis.ConnectionError), FAILURES)
def no_refresh_after_a_timeout(servers, refreshes_after):
    route(servers, refreshes_after)


@contextlib.contextmanager
def asking(servers, *, closes_after_timeout):
    """Yields a function that sends a request. It returns the reply, or None if that takes too long."""
    connection = redis.Connection(host=servers.host, port=servers.port, socket_timeout=5)

    def ask(*words):
        connection.send_command(*words)
        if connection.can_read(TIMEOUT_S):
            return connection.read_response()
        if closes_after_timeout:
            connection.disconnect()
        return None

    yield ask
    connection.disconnect()


@planted("black_hole", False, True, fixture="redis_server")
def connection_that_is_never_given_up(servers, closes):
    with asking(servers, closes_after_timeout=closes) as ask:
        assert any(ask("SET", "a", 1) for _ in range(5))


@planted("late_reply", False, True, "MSET ann anns bob bobs", fixture="redis_server")
def reply_for_another_user(servers, closes):
    with asking(servers, closes_after_timeout=closes) as ask:
        for user in (b"ann", b"bob"):
            assert ask("GET", user) in (None, user + b"s")


def keep_connections(client):
    pass


def drop_connections(client):
    client.connection_pool.disconnect()


@planted("readonly", keep_connections, drop_connections, fixture="hosted")
def writer_on_the_old_primary(servers, after_readonly):
    client = servers.client(**NO_RETRY)

    def write():
        try:
            client.set("a", 1)
        except redis.ReadOnlyError:
            after_readonly(client)
            raise

    again(write, redis.ReadOnlyError, 3)
