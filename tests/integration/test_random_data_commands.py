"""Under a seeded random load of newer data commands, our server and a real one keep the same data.

One is the primary, the other its replica, or a server that reads its files. Many fields expire meanwhile.
PYREDIS_TEST_VERSIONS=all adds the older versions and more seeds.
"""

from __future__ import annotations

import os
import re
from random import Random

import pytest

from tests.support.digests import bulk
from tests.support.nodes import reading, started
from tests.support.replicating import follow, info, wait_for_link, wait_for_replicas, wait_until
from tests.support.servers import our_program, real_program
from tests.support.wire import parse

pytestmark = pytest.mark.real_server

VERSIONS, SEEDS = ["8.6", "valkey-9.1"], range(2)
if os.environ.get("PYREDIS_TEST_VERSIONS") == "all":
    VERSIONS, SEEDS = [*VERSIONS, "7.4", "8.0", "8.2", "valkey-9.0"], range(20)

REQUESTS_PER_SEED = 1000
HASHES = [f"h{number}" for number in range(30)]
STRINGS = [f"s{number}" for number in range(30)]
FIELDS = ["a", "b", "c", "d", "x" * 70]
BRIEF_FIELDS = ["p", "q"]
"""Fields that expire during the load. They are never made persistent: a real replica may refuse that."""

WORDS = {
    "hash": HASHES,
    "string": STRINGS,
    "field": FIELDS,
    "brief": BRIEF_FIELDS,
    "value": ["1", "2", "3"],
    "time": ["", "EX 1000", "PX 2000000", "EXAT 4000000000", "PXAT 5", "KEEPTTL"],
}
TEMPLATES = [
    "HSET {hash} {field} {value} {field} {value}",
    # Never the same field twice, which can crash the real Redis 8.6.2.
    "HSETEX {hash} {|FNX|FXX|XX} {time} FIELDS 2 {a|b} {value} {c|d} {value}",
    "HGETEX {hash} {PERSIST|EX 3000|PXAT 5} FIELDS 2 {field} {field}",
    "HEXPIRE {hash} {0|1000|2000|3000} {|NX|XX|GT|LT} FIELDS 2 {field} {field}",
    "{HGETDEL|HPERSIST} {hash} FIELDS 1 {field}",
    "{HINCRBY|HINCRBYFLOAT|HSETNX} {hash} {field} {value}",
    "{HINCRBY|HSETNX} {hash} {brief} {value}",
    "HSETEX {hash} {|FNX} PX {1|3|9} FIELDS 1 {brief} {value}",
    "HPEXPIRE {hash} {1|3|9} FIELDS 1 {brief}",
    "SET {string} {value} {|IFEQ 1|IFNE 2|IFDNE 0123456789abcdef} {|GET} {time}",
    "MSETEX 2 {string} {value} {string} {value} {|NX|XX} {time}",
    "DELEX {string} {IFEQ|IFNE} {value}",
    "DELIFEQ {string} {value}",
    "BITOP {DIFF|DIFF1|ANDOR|ONE} {string} {string} {string} {string}",
]
"""Braces have a name from WORDS, or alternatives. A version refuses the commands that it lacks."""


def run_load(client, seed, *, without=()):
    """Send random requests, except the commands `without`. Returns when the brief fields have expired."""
    choice = Random(seed).choice
    requests = [
        re.sub(
            r"\{(.*?)\}", lambda match: choice(WORDS.get(match[1]) or match[1].split("|")), template
        ).split()
        for template in (choice(TEMPLATES) for _ in range(REQUESTS_PER_SEED))
    ]
    # Small batches, so that time passes between them.
    for at in range(0, len(requests), 20):
        client.pipeline(each for each in requests[at : at + 20] if each[0] not in without)
    times = [("HPTTL", key, "FIELDS", len(BRIEF_FIELDS), *BRIEF_FIELDS) for key in HASHES]
    wait_until(
        lambda: all(int(each.value) < 0 for raw in client.pipeline(times) for each in parse(raw).items)
    )


def contents(client):
    """The values and expiry times of all keys and fields that the load writes."""
    fields = FIELDS + BRIEF_FIELDS
    requests = [(command, key) for key in STRINGS for command in ("GET", "PEXPIRETIME")]
    requests += [("HMGET", key, *fields) for key in HASHES]
    requests += [("HPEXPIRETIME", key, "FIELDS", len(fields), *fields) for key in HASHES]
    return dict(zip(requests, client.pipeline(requests), strict=True))


@pytest.fixture(params=[f"{version}:{writer}" for version in VERSIONS for writer in ("ours", "real")])
def names(request):
    """The names of the program that runs the load, and of the one that gets its data."""
    version, writer = request.param.split(":")
    pair = our_program(version).name, real_program(version).name
    return pair if writer == "ours" else pair[::-1]


def faulty_commands(name):
    """The commands that a program propagates wrongly, even to replicas of its own kind."""
    return ["HINCRBYFLOAT"] if name == "redis-8.0" else []


def test_a_replica_stays_equal(names):
    with started(*names, options=("--repl-diskless-sync", "no")) as (primary, replica):
        run_load(primary.client, "full sync")
        follow(replica.client, primary.port)
        wait_for_link(replica.client)
        for seed in SEEDS:
            run_load(primary.client, seed, without=faulty_commands(names[0]))
            wait_for_replicas(primary.client, replica.client)
            assert contents(replica.client) == contents(primary.client), f"seed {seed}"
        wait_until(lambda: primary.client.call("DEBUG", "DIGEST") == replica.client.call("DEBUG", "DIGEST"))
        assert info(primary.client, "stats")["sync_full"] == "1"
        assert info(replica.client, "stats")["unexpected_error_replies"] == "0"


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_the_aof_and_dumps_have_all_data(names, preamble):
    options = ("--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble)
    with started(names[0], options=options) as (writer,):
        client = writer.client
        run_load(client, "base")
        client.call("BGREWRITEAOF")
        run_load(client, "increment", without=faulty_commands(names[0]))
        wait_until(lambda: info(client, "persistence")["aof_rewrite_in_progress"] == "0")
        with reading(names[1], writer.server.directory, *options) as reader:
            assert contents(reader.client) == contents(client)
            reader.client.call("DEL", *HASHES)
            for key in HASHES:
                if (dumped := client.call("DUMP", key)) != b"$-1\r\n":
                    assert reader.client.call("RESTORE", key, 0, bulk(dumped)) == b"+OK\r\n"
            assert contents(reader.client) == contents(client)
