"""What Redis leaves to chance happens about as often here. With `-s`, the shares are printed.

Names and orders are drawn. The bounds are wide, so that only a bias breaks them.
"""

import contextlib
import json
import statistics
from itertools import pairwise
from random import Random
from typing import NamedTuple

import pytest

from pyredis_cluster import Cluster, SentinelGroup
from tests.support.program import started
from tests.support.replicating import follow, info, wait_for_link, wait_for_replicas
from tests.support.seed import SEED
from tests.support.servers import our_program, real_program, start_server
from tests.support.stale_reads import KEY, WRITES, measure_stale_share

pytestmark = pytest.mark.real_server

TOLERANCE = 0.2


@pytest.fixture(scope="module")
def servers():
    with start_server(real_program("7.2")) as real, start_server(our_program()) as ours:
        yield real, ours


def compare(servers, measure):
    """Call `measure(client, random)` for both servers, with the same draws. It returns shares by name."""
    results = []
    for server in servers:
        with server.connect() as client:
            client.call("CONFIG", "SET", "maxmemory", 0, "maxmemory-policy", "noeviction")
            client.call("FLUSHALL")
            results.append(measure(client, Random(SEED)))
    real, ours = results
    print({name: f"{real[name]:.2f} and {ours[name]:.2f}" for name in real})
    assert ours == pytest.approx(real, abs=TOLERANCE)


def draw_names(random, count, *, are_numbers=False):
    """Return different names in a random order."""
    numbers = random.sample(range(10**5, 10**6), count)
    return [b"%d" % number if are_numbers else b"name:%d" % number for number in numbers]


# Eviction

KEY_COUNT = 2000
VALUE = bytes(2000)
POLICIES = [f"{scope}-{kind}" for scope in ("allkeys", "volatile") for kind in ("lru", "lfu", "random")]
POLICIES.append("volatile-ttl")


class Key(NamedTuple):
    name: bytes
    is_cold: bool
    has_ttl: bool
    database: int


def fill(client, keys, policy):
    """Store the keys. The cold ones are idle, rarely used and about to expire; all others are equal."""
    client.call("SET", "model", VALUE)
    dump = client.ask("DUMP", "model").value
    client.call("DEL", "model")
    in_an_hour_ms = 1000 * (int(client.ask("TIME").items[0].value) + 3600)
    requests = []
    for key in keys:
        end_ms = in_an_hour_ms - 1000 * key.is_cold if key.has_ttl else 0
        usage = ("FREQ", 1 if key.is_cold else 5) if "lfu" in policy else ("IDLETIME", 100 * key.is_cold)
        requests += [("SELECT", key.database), ("RESTORE", key.name, end_ms, dump, "ABSTTL", *usage)]
    assert set(client.pipeline(requests)) == {b"+OK\r\n"}
    if "lru" in policy:
        touch_at_once(client, [key for key in keys if not key.is_cold])


def touch_at_once(client, keys):
    """Give the keys the same idle time, even if a new second has begun while they were written."""
    client.call("MULTI")
    for database in range(2):
        client.call("SELECT", database)
        client.call("TOUCH", *(key.name for key in keys if key.database == database))
    assert sum(int(each.value) for each in client.ask("EXEC").items[1::2]) == len(keys)


@pytest.mark.parametrize("policy", POLICIES)
def test_eviction_takes_the_same_kinds_of_keys(servers, policy):
    def measure(client, random):
        keys = [
            Key(name, random.random() < 0.15, random.random() < 0.8, random.randrange(2))
            for name in draw_names(random, KEY_COUNT)
        ]
        settings = ("maxmemory-policy", policy, "maxmemory-eviction-tenacity", 100, "lfu-decay-time", 0)
        client.call("CONFIG", "SET", *settings)
        fill(client, keys, policy)
        client.call("CONFIG", "RESETSTAT")
        # Lower the limit until half of the keys are gone, whatever each of them costs.
        for _ in range(100):
            if int(info(client, "stats")["evicted_keys"]) < KEY_COUNT / 2:
                limit = int(info(client, "memory")["used_memory"]) - 20 * len(VALUE)
                client.call("CONFIG", "SET", "maxmemory", limit)
        left = set()
        for database in range(2):
            client.call("SELECT", database)
            left |= {each.value for each in client.ask("KEYS", "*").items}

        middle = sorted(key.name for key in keys)[KEY_COUNT // 2]
        groups = {
            "first by name": [key for key in keys if key.name < middle],
            "last by name": [key for key in keys if key.name >= middle],
            "cold": [key for key in keys if key.is_cold],
            "without a TTL": [key for key in keys if not key.has_ttl],
            "in database 0": [key for key in keys if key.database == 0],
        }
        shares = {
            name: statistics.mean(key.name not in left for key in group) for name, group in groups.items()
        }
        gone = [key.name not in left for key in keys]
        early, late = gone[: KEY_COUNT // 2], gone[KEY_COUNT // 2 :]
        shares["early rather than late"] = statistics.mean(early) - statistics.mean(late)
        return shares

    compare(servers, measure)


def test_the_frequency_counter_grows_as_fast(servers):
    def measure(client, random):
        client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-decay-time", 0)
        names = draw_names(random, 1000)
        client.pipeline([("SET", name, "value") for name in names] + [("GET", name) for name in names * 30])
        counters = [int(client.ask("OBJECT", "FREQ", name).value) for name in names]
        return {
            f"above {limit}": statistics.mean(each > limit for each in counters) for limit in range(5, 10)
        }

    compare(servers, measure)


# Random picks

PICK_COUNT = 2000
DRAW_COUNT = 5
"""How often the names are drawn. The order of a few names in one hash table is too small a sample."""
ADDERS = {
    "SPOP": lambda name, index: ("SADD", "key", name),
    "SRANDMEMBER": lambda name, index: ("SADD", "key", name),
    "HRANDFIELD": lambda name, index: ("HSET", "key", name, 1),
    "ZRANDMEMBER": lambda name, index: ("ZADD", "key", index, name),
}
CONTAINERS = {"numbers": (40, True), "small": (40, False), "large": (600, False), "many numbers": (600, True)}
COUNTS = {"one": None, "a few": 0.1, "most": 0.9, "with repetitions": -0.5}
"""The number of elements in a reply, as a share of all."""


def describe_picks(replies, names):
    """Return how the picks and their order depend on the names and on the order of insertion."""
    shares = {"repeated": statistics.mean(1 - len(set(reply)) / len(reply) for reply in replies)}
    for criterion, order in (("name", sorted(names)), ("insertion", names)):
        rank = {name: index for index, name in enumerate(order)}
        picks = [rank[name] for reply in replies for name in reply]
        shares[f"first half by {criterion}"] = statistics.mean(each < len(names) / 2 for each in picks)
        if steps := [rank[one] < rank[other] for reply in replies for one, other in pairwise(reply)]:
            shares[f"ascending by {criterion}"] = statistics.mean(steps)
    return shares


@pytest.mark.parametrize("count", COUNTS)
@pytest.mark.parametrize("container", CONTAINERS)
@pytest.mark.parametrize("command", ADDERS)
def test_random_elements_have_the_same_biases(servers, command, container, count):
    size, are_numbers = CONTAINERS[container]
    words = (command, "key") if COUNTS[count] is None else (command, "key", int(COUNTS[count] * size))
    if command == "SPOP" and count == "with repetitions":
        words = (command, "key", size // 2)

    def measure_one_draw(client, names):
        client.call("FLUSHALL")
        client.pipeline([ADDERS[command](name, index) for index, name in enumerate(names)])
        client.call("COPY", "key", "original")
        replies = []
        while sum(map(len, replies)) < PICK_COUNT / DRAW_COUNT:
            reply = client.ask(*words)
            replies.append([each.value for each in reply.items] or [reply.value])
            if command == "SPOP":
                client.call("COPY", "original", "key", "REPLACE")
        return describe_picks(replies, names)

    def measure(client, random):
        draws = [draw_names(random, size, are_numbers=are_numbers) for _ in range(DRAW_COUNT)]
        results = [measure_one_draw(client, names) for names in draws]
        return {name: statistics.mean(shares[name] for shares in results) for name in results[0]}

    compare(servers, measure)


@pytest.mark.parametrize("size", [40, 600])
def test_randomkey_has_the_same_biases(servers, size):
    def measure(client, random):
        names = draw_names(random, size)
        client.pipeline([("SET", name, 1) for name in names])
        return describe_picks([[client.ask("RANDOMKEY").value] for _ in range(PICK_COUNT)], names)

    compare(servers, measure)


# Reads from replicas

READ_COUNT = 200


@contextlib.contextmanager
def pair_of_programs(program):
    with (
        start_server(program, "--repl-diskless-sync-delay", "0") as primary,
        start_server(program) as replica,
    ):
        with primary.connect() as to_primary, replica.connect() as to_replica:
            follow(to_replica, primary.port)
            wait_for_link(to_replica)
            to_primary.call("SET", KEY, "first")
            wait_for_replicas(to_primary, to_replica)
        yield primary.port, replica.port


@contextlib.contextmanager
def pair_of_up(directory, *options):
    with started(our_program(), "up", "--port", "auto", "--json", *options, directory=directory) as process:
        process.wait_for("}\n")
        yield [node["port"] for node in json.loads(process.text().splitlines()[-1])["nodes"]]


@contextlib.contextmanager
def pair_of_fixture(group):
    with group as servers:
        yield [node.port for node in servers.nodes[:2]]


SHAPES = {
    "programs": lambda directory: pair_of_programs(our_program()),
    "up": lambda directory: pair_of_up(directory, "--standalone", "--replicas", "1"),
    "up, a cluster": lambda directory: pair_of_up(directory, "--primaries", "1"),
    "up with processes": lambda directory: pair_of_up(directory, "--primaries", "1", "--processes"),
    "fixture": lambda directory: pair_of_fixture(SentinelGroup(replicas=1)),
    "fixture, a cluster": lambda directory: pair_of_fixture(Cluster(primaries=1)),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_a_replica_is_stale_about_as_rarely(shape, tmp_path):
    with pair_of_programs(real_program("7.2")) as real_ports, SHAPES[shape](tmp_path) as our_ports:
        for write in WRITES:
            real, ours = [measure_stale_share(*ports, write, READ_COUNT) for ports in (real_ports, our_ports)]
            print(f"{write}: {real:.2f} and {ours:.2f}")
            # On a busy machine, a replica in a process of its own may get both requests at once.
            assert ours <= real + 2 * TOLERANCE, write
