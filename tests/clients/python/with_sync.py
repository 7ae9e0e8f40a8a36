"""Tests ordinary use of redis-py or valkey-py with a cluster and a standalone server.

Usage: with_sync.py redis|valkey CLUSTER STANDALONE (each host:port).
"""

import importlib
import sys
import threading
import time
from typing import Any

KEY_COUNT = 1000
library = importlib.import_module(sys.argv[1])
exceptions = importlib.import_module(f"{sys.argv[1]}.exceptions")
Client, ClusterClient = {
    "redis": ("Redis", "RedisCluster"),
    "valkey": ("Valkey", "ValkeyCluster"),
}[sys.argv[1]]


def refusal(function: Any, *arguments: Any) -> str:
    """Call `function`. Returns the class and text of its ResponseError in capitals, or "" if it succeeds."""
    try:
        function(*arguments)
    except exceptions.ResponseError as error:
        return f"{type(error).__name__} {error}".upper()
    return ""


def refused(text: str, function: Any, *arguments: Any) -> None:
    """Check that `function` raises the library's ResponseError with `text` in its name or message."""
    assert text in refusal(function, *arguments)


def data(client: Any, another: Any) -> None:
    """Test commands that work the same with a cluster and with a standalone server.

    `another` is a second client of the same server. It waits in BLPOP for an element that `client` pushes.
    """
    pipe = client.pipeline(transaction=False)
    for number in range(KEY_COUNT):
        pipe.set(f"key:{number}", number)
    assert pipe.execute() == [True] * KEY_COUNT
    assert [int(client.get(f"key:{number}")) for number in range(KEY_COUNT)] == list(range(KEY_COUNT))
    assert client.get("none") is None

    client.mset({"{tag}a": 1, "{tag}b": 2})
    assert client.mget("{tag}a", "{tag}b") == ["1", "2"]
    refused("WRONGTYPE", client.lpush, "{tag}a", "x")
    client.hset("hash", mapping={"f1": "v1", "f2": "v2"})
    assert client.hgetall("hash") == {"f1": "v1", "f2": "v2"}
    client.zadd("zset", {"a": 1.5, "b": 2})
    assert [tuple(pair) for pair in client.zrange("zset", 0, -1, withscores=True)] == [("a", 1.5), ("b", 2.0)]

    client.set("brief", "x", px=500)
    assert client.pttl("brief") > 0
    deadline = time.monotonic() + 5
    while client.exists("brief"):
        assert time.monotonic() < deadline, "expiry"

    popped: list[Any] = []
    popper = threading.Thread(target=lambda: popped.append(another.blpop("queue", 10)))
    popper.start()
    client.rpush("queue", "job")
    popper.join()
    assert list(popped[0]) == ["queue", "job"], popped


def channels(client: Any, subscriber: Any, sharded: bool) -> None:
    """Check that messages arrive for a channel, a pattern and, if `sharded` is true, a sharded channel."""

    def message(get: Any) -> tuple[str, str]:
        deadline = time.monotonic() + 5
        while (got := get()) is None:
            assert time.monotonic() < deadline, "message"
        return got["channel"], got["data"]

    def next_message() -> Any:
        return subscriber.get_message(ignore_subscribe_messages=True, timeout=0.1)

    subscriber.subscribe("news")
    subscriber.psubscribe("pat*")
    for _ in range(2):
        assert subscriber.get_message(timeout=5)["type"] in ("subscribe", "psubscribe")
    for channel in ("news", "pattern"):
        client.publish(channel, "hello")
        assert message(next_message) == (channel, "hello")
    if sharded:
        subscriber.ssubscribe("shard")
        node = client.get_node_from_key("shard")
        assert subscriber.get_sharded_message(timeout=5, target_node=node)["type"] == "ssubscribe"
        client.spublish("shard", "hello")

        def next_sharded() -> Any:
            got = subscriber.get_sharded_message(timeout=0.1, target_node=node)
            return got if got and got["type"] == "smessage" else None

        assert message(next_sharded) == ("shard", "hello")
    subscriber.close()


def cluster(host: str, port: int, protocol: int) -> None:
    """Test the cluster client, and the errors that a client for single servers gets from a cluster node."""
    options: dict[str, Any] = {"host": host, "port": port, "protocol": protocol, "decode_responses": True}
    client, another = (getattr(library, ClusterClient)(**options) for _ in range(2))
    data(client, another)
    channels(client, another.pubsub(), sharded=True)
    assert len(client.get_primaries()) == 3
    assert min(client.dbsize(target_nodes=node) for node in client.get_primaries()) > KEY_COUNT / 6
    assert len(set(client.scan_iter("key:*", count=100))) == KEY_COUNT

    single = getattr(library, Client)(**options)
    refused("CROSSSLOT", single.sunion, "a", "b")
    refusals = [refusal(single.get, f"key:{number}") for number in range(20)]
    assert 0 < sum("MOVED" in each for each in refusals) < 20
    assert all("MOVED" in each or not each for each in refusals), refusals
    client.flushall(target_nodes="primaries")
    for each in (client, another, single):
        each.close()


def standalone(host: str, port: int, protocol: int) -> None:
    """Test the client for single servers, including transactions."""
    options: dict[str, Any] = {"host": host, "port": port, "protocol": protocol, "decode_responses": True}
    client, another = (getattr(library, Client)(client_name="py", **options) for _ in range(2))
    data(client, another)
    channels(client, another.pubsub(), sharded=False)
    assert client.client_getname() == "py"

    pipe = client.pipeline()
    pipe.watch("watched")
    another.set("watched", 1)
    pipe.multi()
    pipe.get("watched")
    try:
        pipe.execute()
    except exceptions.WatchError:
        pass
    else:
        raise AssertionError("the transaction was not aborted")
    assert client.pipeline().set("n", 5).incr("n").execute() == [True, 6]
    client.flushall()
    for each in (client, another):
        each.close()


def main() -> None:
    """Run all tests with RESP2 and with RESP3."""
    addresses = [(host, int(port)) for host, port in (word.rsplit(":", 1) for word in sys.argv[2:4])]
    for protocol in (2, 3):
        cluster(*addresses[0], protocol)
        standalone(*addresses[1], protocol)
        print(f"ok {sys.argv[1]}-py {library.__version__} RESP{protocol}")


main()
