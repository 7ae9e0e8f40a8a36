"""Streams under a random load, exchanged with Redis 7.4 and later and Valkey in every way."""

from __future__ import annotations

import os
import re
from functools import partial

import pytest

from pyredis_cluster.version import RELEASES
from tests.support.dataset import fill
from tests.support.digests import assert_same_data
from tests.support.nodes import reading, started
from tests.support.replicating import follow, info, syncs, wait_for_replicas, wait_until
from tests.support.servers import OURS, REDIS_8_6, VALKEY_9_1, real_program
from tests.support.stream_load import stream_commands
from tests.support.version_pairs import NEWER_PAIRS, TWINS

pytestmark = pytest.mark.real_server

STREAMS = int(os.environ.get("PYREDIS_TEST_STREAMS", "12"))
KEYS = [f"s{number}" for number in range(STREAMS)]
OPTIONS = ("--stream-node-max-entries", "4", "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb")
AOF = ("--appendonly", "yes", "--appendfsync", "always")


def load(start=0, stop=None):
    """A part of the 120 random commands for each stream."""
    return [
        words for seed, key in enumerate(KEYS) for words in list(stream_commands(seed, 120, key))[start:stop]
    ]


def has_old_counters(*names):
    """Whether one of these servers is an older release of Valkey, which counts trimmed entries as unread."""
    valkeys = [real_program(name) for name in names if name.startswith("valkey")]
    return any(real.version not in RELEASES.values() for real in valkeys)


def timeless(reply, *, without_counters=False):
    """A reply without the numbers that depend on the clock, or on how a radix tree came about."""
    if without_counters:
        reply = re.sub(rb"(lag|entries-read)\r\n.*\n", b"", reply)
    reply = re.sub(rb"radix-tree-nodes\r\n:\d+", b"", reply)
    return re.sub(rb":\d{13}\r", b":-1\r", reply)


def describe(key):
    return ["XINFO", "STREAM", key, "FULL", "COUNT", "0"]


def streams(node, *names):
    """The state of all streams, without consumers that have nothing pending: replicas may lack these.

    `names` are the servers whose streams are compared.
    """
    normalize = partial(timeless, without_counters=has_old_counters(*names))
    replies = map(normalize, node.client.pipeline(map(describe, KEYS)))
    idle = rb"\*10\r\n\$4\r\nname\r\n(?:.*\n){8}\$9\r\npel-count\r\n:0\r\n(?:.*\n){3}"
    return [re.sub(idle + rb"|consumers\r\n\*\d", b"", reply) for reply in replies]


@pytest.mark.parametrize(("ours", "real"), TWINS)
def test_random_commands_have_the_same_results(ours, real):
    commands = [
        words
        for seed, key in enumerate(KEYS)
        for step in stream_commands(seed, 120, key)
        for words in (step, describe(key))
    ]
    with started(ours, real, options=OPTIONS) as nodes:
        replies = [node.client.pipeline(commands) for node in nodes]
    normalize = partial(timeless, without_counters=has_old_counters(real))
    for words, mine, theirs in zip(commands, *replies, strict=True):
        assert normalize(mine) == normalize(theirs), words


@pytest.mark.parametrize(("primary", "replica"), NEWER_PAIRS)
def test_replicas_of_both_kinds_stay_equal(primary, replica):
    with started(primary, replica, primary, options=OPTIONS) as (source, *copies):
        clients = [copy.client for copy in copies]
        source.client.pipeline(load(0, 40))
        for client in clients:
            follow(client, source.port)
        wait_for_replicas(source.client, *clients)
        source.client.pipeline([*load(40, 80), ["CLIENT", "KILL", "TYPE", "replica"], *load(80)])
        wait_for_replicas(source.client, *clients)
        assert syncs(source.client)[:2] == (2, 2)
        assert_same_data(*clients)
        assert streams(copies[0], primary, replica) == streams(copies[1], primary, replica)
        # A real primary does not propagate all effects of DELREF and ACKED.
        if primary.startswith(OURS):
            assert streams(copies[0], replica) == streams(source, replica)


@pytest.mark.parametrize(("writer", "reader"), NEWER_PAIRS)
def test_migrated_streams_behave_like_the_originals(writer, reader):
    with started(writer, reader, options=OPTIONS) as (source, copy):
        fill(source.client, keys=100, seed=5, databases=(0,))
        source.client.pipeline(load(0, 60))
        keys = [key.value for key in source.client.ask("KEYS", "*").items]
        reply = source.client.call("MIGRATE", "127.0.0.1", copy.port, "", 0, 20_000, "COPY", "KEYS", *keys)
        assert reply == b"+OK\r\n"
        for node in (source, copy):
            node.client.pipeline(load(60))
        assert_same_data(source.client, copy.client, expiries=False)
        assert streams(copy, writer, reader) == streams(source, writer, reader)


@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("writer", ["ours-8.6", REDIS_8_6])
def test_both_kinds_load_the_same_from_an_aof(writer, preamble):
    options = (*OPTIONS, *AOF, "--aof-use-rdb-preamble", preamble)
    with started(writer, options=options) as (source,):
        source.client.pipeline([*load(0, 60), ["BGREWRITEAOF"]])
        wait_until(lambda: info(source.client, "persistence")["aof_rewrite_in_progress"] == "0")
        # Without a preamble, both omit the messages of deleted entries, and Redis then loads duplicates.
        if preamble == "yes":
            source.client.pipeline(load(60))
        files = source.server.directory
        with reading("ours-8.6", files, *options) as ours, reading(REDIS_8_6, files, *options) as real:
            assert streams(ours) == streams(real)
            if writer != REDIS_8_6 and preamble == "yes":  # As in Redis, commands lose some counters.
                assert streams(ours) == streams(source)


@pytest.mark.parametrize("names", [("ours-valkey-9.1", VALKEY_9_1), (VALKEY_9_1, "ours-valkey-9.1")])
def test_valkey_with_dual_channel_replicates_field_expiry(names):
    """Valkey sends such a hash only to replicas that have told it their version."""
    options = (
        *OPTIONS,
        "--dual-channel-replication-enabled",
        "yes",
        "--repl-diskless-load",
        "flush-before-load",
    )
    with started(*names, options=options) as (source, copy):
        source.client.call("HSETEX", "h", "EXAT", 4_000_000_000, "FIELDS", 1, "f", "v")
        follow(copy.client, source.port)
        wait_for_replicas(source.client, copy.client)
        assert copy.client.call("HEXPIRETIME", "h", "FIELDS", 1, "f") == b"*1\r\n:4000000000\r\n"


def test_a_replica_of_redis_can_ask_for_uncompressed_data():
    with started("ours-8.6", REDIS_8_6, options=(*OPTIONS, "--repl-diskless-load", "flushdb")) as (
        source,
        copy,
    ):
        source.client.call("SET", "k", "v" * 50_000)
        follow(copy.client, source.port)
        wait_for_replicas(source.client, copy.client)
        assert_same_data(source.client, copy.client)
        assert int(info(copy.client, "stats")["total_net_repl_input_bytes"]) > 50_000
