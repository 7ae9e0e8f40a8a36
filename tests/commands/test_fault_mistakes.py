"""FAULT and `node.faults` drop nothing that the user has written, and name each mistake."""

import math

import hiredis
import pytest
import redis

from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.commands.fault.command_names import resolve_commands
from pyredis_cluster.version import RELEASES, directive_for, name_of
from tests.support.inloop import peer

ENABLED = {"enable-fault-command": "yes"}

REQUESTS = [
    "REPLY ERROR BUSY COMMAND get KEY k SLOT 0 9 AFTER 1 TIMES 2 PROBABILITY 0.5",
    "TOPOLOGY STALE SLOTS 0 9 a:1 WITHOUT a:1 NOHOSTS AFTER 1 TIMES 2 PROBABILITY 0.5",
    "WIRE LATENCY 1 JITTER 1 BANDWIDTH 9 HOLD 1 ONLY IN BLOCK IN DROP 0.5 KIND BUS PEER a:1",
    "BLACKHOLE 5 ID 1",
    "NODES KEY k",
    "NODE 1 KILL",
    "NODE 1 STOP SAVE",
    "NODE 1 PAUSE 5",
    "NODE 1 REPLACE PAUSE 1 GRACE 1",
    "NODE 1 START REDIS-VERSION 7.0 CONFIG hz 5 UNSET timeout PORT 0 LOSE-FILES LOADING 5",
    "ADD REPLICAOF 1 VALKEY-VERSION 9.1",
    "FAILOVER 1 FORCE",
    "PARTITION 1 FROM 2 ONEWAY",
    "CLOCK ADVANCE 5",
    "CLOCK FREEZE",
    "WAIT 5",
    "MIGRATE SLOT 0 9 TO 1 PART 0.5 ATOMIC",
    "EVENTS FIELDS",
]
"""Each subcommand with all its options."""


@pytest.fixture(scope="module")
def node():
    with Cluster(primaries=1, replicas_per_primary=0, config=ENABLED) as cluster:
        yield cluster.nodes[0]


def refuse(node, *words):
    with pytest.raises(hiredis.ReplyError) as refusal:
        node.run("FAULT", *words)
    assert node.run("FAULT", "LIST") == []
    return str(refusal.value)


@pytest.mark.parametrize("request_text", REQUESTS)
def test_a_stray_word_is_named_with_the_grammar(node, request_text):
    words = request_text.split()
    error = refuse(node, *words, "stray")
    assert error.startswith("ERR syntax error: unexpected 'stray'")
    assert f"Usage: FAULT {words[0]} " in error
    assert "=" not in error


@pytest.mark.parametrize("request_text", REQUESTS)
def test_no_option_is_silently_replaced_by_a_second_one(node, request_text):
    words = request_text.split()
    first = 3 if words[0] in ("NODE", "REPLY") else 1
    starts = [at for at in range(first, len(words)) if words[at].isupper() and words[at] not in ("IN", "BUS")]
    for start, end in zip(starts, [*starts[1:], len(words)], strict=False):
        if words[start] not in ("COMMAND", "SLOTS", "WITHOUT", "BLOCK", "KIND", "PEER"):  # These add up.
            assert refuse(node, *words, *words[start:end]).startswith("ERR syntax error: ")


@pytest.mark.parametrize(
    ("request_text", "expected"),
    [
        ("REPLY COMMAND get DELAY 5", "unexpected 'COMMAND'. Usage: FAULT REPLY <ERROR message | MOVED"),
        ("REPLY ERROR LOADING not yet", "unexpected 'not'. A message must be one argument. Usage"),
        ("REPLY CUT COMMANDS get", "unexpected 'COMMANDS'. Did you mean 'command'? Usage"),
        ("REPLY CUT SLOT 5", "an argument is missing after '5'"),
        ("REPLY CUT COMMAND gte", "no command 'gte'. Did you mean 'get'?"),
        ("REPLY CUT COMMAND config|sett", "Did you mean 'config|set'?"),
        ("REPLY CUT COMMAND debug|sleep", "Did you mean 'debug'?"),
        ("REPLY CUT COMMAND get,set", "Give each name separately"),
        ("REPLY CUT COMMAND *", "Patterns do not work"),
        ("REPLY CUT COMMAND fault", "no fault disturbs FAULT"),
        ("REPLY CUT COMMAND publish KEY news", "'publish' has no key"),
        ("REPLY MOVED a:1,b:2", "only one node"),
        ("WIRE KIND BUS", "an effect is missing"),
        ("WIRE BLOCK BOTH ONLY IN", "ONLY applies to"),
        ("WIRE DROP 1 ONLY IN", "ONLY applies to"),
        ("MIGRATE KEY k HALF PART 0.1", "exclude each other"),
        ("MIGRATE KEY k TO 1,2", "only one node"),
        ("FAILOVER 1,2", "only one node"),
        ("NODE a:1;b:2 KILL", "not 'a:1;b:2'"),
        ("NODE 7000:7001 KILL", "not '7000:7001'"),
        ("NODE 1, KILL", "not ''"),
        ("HITS 99", "has had no fault 99"),
    ],
)
def test_the_error_names_the_mistake(node, request_text, expected):
    assert expected in refuse(node, *request_text.split())


@pytest.mark.parametrize(
    ("method", "options", "expected"),
    [
        ("cut", {"commands": "gte"}, "Did you mean 'get'"),
        ("cut", {"commands": "ping", "key": "k"}, "'ping' has no key"),
        ("cut", {"key": ["a", "b"]}, "one glob pattern"),
        ("cut", {"times": 1.5}, "whole number"),
        ("cut", {"after": 0.5}, "whole number"),
        ("moved", {"address": "a:1,b:2"}, "not a host:port address"),
        ("moved", {"address": "7001"}, "not a host:port address"),
        ("cut", {"times": "1"}, "`times` must be a number"),
        ("delay", {"seconds": "1s"}, "`seconds` must be a number"),
        ("wire", {"latency_ms": "5"}, "`latency_ms` must be a number"),
        ("wire", {"wires": "bus"}, "pass an effect"),
        ("wire", {"latency_ms": math.nan}, "at least 0"),
        ("wire", {"drop_probability": 1, "only": "in"}, "`only` applies to"),
        ("wire", {"latency_ms": 1, "peer": []}, "names no address"),
        ("heal", {"number": "1"}, "number of one fault"),
    ],
)
def test_the_python_methods_name_the_mistake(node, method, options, expected):
    with pytest.raises((ValueError, TypeError), match=expected):
        getattr(node.faults, method)(**options)
    assert not node.faults.active


@pytest.mark.level(2)
@pytest.mark.parametrize("version", list(map(name_of, RELEASES)))
async def test_each_command_of_any_version_is_accepted_by_every_node(version):
    config = dict([directive_for(version)])
    async with (
        Server(redis_version="6.2") as old,
        SentinelGroup(replicas=0, sentinels=1, config=config) as group,
    ):
        for node in group.nodes:
            entries = node.server.state.table.entries
            names = [b"%b|%b" % (name, word) for name in entries for word in entries[name].subcommands]
            resolved = resolve_commands([*entries, *names], old.server.state.table, selects_keys=False)
            assert len(resolved) == len(entries) + len(names)


@pytest.mark.parametrize(
    ("options", "name", "words"),
    [
        ({"config": {"rename-command": "config cfg"}}, "cfg|get", "CFG GET hz"),
        ({"config": {"rename-command": "config cfg"}}, "config|get", "CFG GET hz"),
        ({"redis_version": "6.2"}, "config|get", "CONFIG GET hz"),
        ({"redis_version": "6.2"}, "client|no-evict", "CLIENT NO-EVICT on"),
        ({}, "json.get", "JSON.GET key"),
    ],
)
def test_a_fault_fires_for_a_renamed_or_missing_command(options, name, words):
    with Server(**options) as server:
        server.faults.error("BUSY later", commands=name)
        with pytest.raises(redis.ResponseError, match="BUSY later"):
            server.client().execute_command(*words.split())


async def test_a_list_means_all_its_nodes():
    async with Cluster(replicas_per_primary=0, config=ENABLED) as cluster:
        first, second, third = cluster.nodes
        both = f"{first.address},{second.address}"
        third.run("FAULT", "PARTITION", both, "FROM", third.port)
        assert [len(node.faults.active) for node in cluster.nodes] == [1, 1, 2]
        assert "separate nothing" in str(await ask(third, "PARTITION", f"{both},{third.port}"))
        cluster.heal()

        number = third.run("FAULT", "WIRE", "BLOCK", "BOTH", "PEER", both)
        assert third.faults.active[number][b"peer"] == both.encode()
        third.faults.topology(without=f"localhost:{first.port}, {second.address}")
        async with peer(third.port) as client:
            assert (await client.call("CLUSTER", "SLOTS")).startswith(b"*1\r\n")
        cluster.heal()

        # The connection that asks is spared, or it would never get its reply.
        assert await ask(first, "NODE", both, "WIRE", "BLOCK", "BOTH") == b"*2\r\n:2\r\n:2\r\n"
        cluster.heal()
        assert b"no node on port 1 " in await ask(first, "NODE", f"{both},1", "KILL")
        assert await ask(first, "NODE", both, "KILL") == b"+OK\r\n"
        assert [node.is_up for node in cluster.nodes] == [False, False, True]


async def ask(node, *words):
    async with peer(node.port) as client:
        return await client.call("FAULT", *words)
