"""`used_memory` grows about as in a real server when clients store something other than keys.

Tracked keys with a long common prefix count more than in Redis, which stores the prefix once.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable

import pytest

from tests.support.memory_growth import GROWTHS, words
from tests.support.servers import our_program, real_program, running
from tests.support.wire import RawClient, encode, parse

pytestmark = pytest.mark.real_server

BATCH = 100
COUNTS_OF_SHORT = {"error codes": 20_000, "tracked keys": 20_000, "functions": 2000, "tracked prefixes": 2000}
"""With short words, so many requests outweigh the changes of the clients' own buffers."""
FIELDS = {"scripts": ["lua.caches", "overhead.total"], "functions": ["functions.caches"]}


def figures(client: RawClient) -> dict[str, int]:
    items = parse(client.call("MEMORY", "STATS")).items
    pairs = zip(items[::2], items[1::2], strict=True)
    return {name.value.decode(): int(value.value) for name, value in pairs if value.kind == ":"}


def assert_same_growth(grow: Callable[[RawClient, RawClient], None], *fields: str, version="7.2") -> None:
    """Call `grow` with a client and an observer of each server, and compare how MEMORY STATS has grown."""
    grown = []
    for program in (our_program(version), real_program(version)):
        with (
            running(program, "--slowlog-log-slower-than", "-1") as server,
            server.connect() as observer,
            server.connect() as client,
        ):
            client.call("PING")
            observer.call("INFO")
            figures(observer)
            before = figures(observer)
            grow(client, observer)
            after = figures(observer)
            grown.append({name: after[name] - before[name] for name in ("total.allocated", *fields)})
    ours, real = grown
    for name in real:
        print(f"{name}: {ours[name] / real[name]:.2f} of the real growth")
        assert 0.67 <= ours[name] / real[name] <= 1.5, name


def sending(requests: list[tuple[str, ...]]) -> Callable[[RawClient, RawClient], None]:
    def send(client: RawClient, observer: RawClient) -> None:
        for start in range(0, len(requests), BATCH):
            batch = requests[start : start + BATCH]
            client.send_bytes(b"".join(map(encode, batch)))
            for _ in batch:
                client.read()

    return send


@pytest.mark.parametrize("length", [pytest.param(20, marks=pytest.mark.level(3)), 1000])
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=pytest.mark.level(2 if name == "scripts" else 3)) for name in GROWTHS],
)
def test_memory_grows_as_in_redis(name, length):
    growth = GROWTHS[name]
    count = COUNTS_OF_SHORT.get(name, 6000) if length == 20 or name == "error codes" else 1500
    requests = [*growth.prepare, *map(growth.request, words(count, length))]
    assert_same_growth(sending(requests), *FIELDS.get(name, ()))


@pytest.mark.level(3)
@pytest.mark.parametrize("name", ["scripts", "eval"])
@pytest.mark.parametrize("version", ["6.2", "7.4", "8.8", "valkey-8.0", "valkey-9.1"])
def test_scripts_count_as_in_other_versions(version, name):
    assert_same_growth(sending(list(map(GROWTHS[name].request, words(1000, 2000)))), version=version)


@pytest.mark.level(3)
def test_each_command_that_was_used_has_a_histogram():
    names = """GET TTL PTTL TYPE EXISTS LLEN HLEN SCARD ZCARD XLEN STRLEN DUMP DEL UNLINK HKEYS HVALS SMEMBERS
        LPOP RPOP SPOP"""
    assert_same_growth(sending([(name, "key") for name in names.split()]))


def until_info_has(observer: RawClient, pattern: bytes) -> None:
    deadline = time.monotonic() + 30
    while not re.search(pattern, observer.call("INFO", "clients") + observer.call("CLIENT", "LIST")):
        assert time.monotonic() < deadline, pattern


@pytest.mark.level(3)
def test_the_name_of_a_client_counts():
    def name(client, observer):
        client.call("CLIENT", "SETNAME", "x" * 1_000_000)
        until_info_has(observer, b"qbuf-free=0 ")

    assert_same_growth(name)


@pytest.mark.level(3)
def test_the_keys_of_a_blocked_client_count():
    def block(client, observer):
        client.send("BLPOP", *words(10_000, 20), "0")
        until_info_has(observer, b"blocked_clients:1")

    assert_same_growth(block)


@pytest.mark.level(3)
def test_an_unfinished_request_counts():
    def begin(client, observer):
        client.send_bytes(encode(("SET", "key", "x" * 2_000_000))[:-10])
        until_info_has(observer, rb"qbuf=(19999|20000)")

    assert_same_growth(begin)


@pytest.mark.level(3)
def test_unread_messages_count():
    def publish(client, observer):
        observer.call("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0")
        client.call("SUBSCRIBE", "news")
        for _ in range(3000):
            observer.call("PUBLISH", "news", "x" * 10_000)

    assert_same_growth(publish)


@pytest.mark.level(3)
def test_the_backlog_counts():
    def replicate(client, observer):
        observer.call("CONFIG", "SET", "repl-backlog-size", "2mb", "repl-diskless-sync-delay", "0")
        client.call("PSYNC", "?", "-1")
        observer.call("CLIENT", "KILL", "TYPE", "replica")
        for _ in range(3000):
            observer.call("SET", "key", "x" * 1000)

    assert_same_growth(replicate, "replication.backlog")
