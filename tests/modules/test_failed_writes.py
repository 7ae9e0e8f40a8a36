"""What replicas and the statistics get from a write of a module that fails, wholly or in part."""

import contextlib

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import Talk, real_modules
from tests.support.program import wait_until

FULL_BLOOM = "BF.RESERVE k 0.001 2 NONSCALING; BF.MADD k 1 2"
FULL_CUCKOO = "CF.RESERVE k 2 BUCKETSIZE 1 EXPANSION 0; CF.INSERT k ITEMS 1 2 3 4 5 6 7"
FAILURES = [
    (f"{FULL_BLOOM}; BF.ADD k 3", 1, 1),
    (f"{FULL_BLOOM}; BF.MADD k 3 4", 1, 1),
    (f"{FULL_BLOOM}; BF.INSERT k ITEMS 3 4", 1, 1),
    (f"{FULL_CUCKOO}; CF.ADD k 8", 1, 0),
    (f"{FULL_CUCKOO}; CF.ADDNX k 9", 1, 0),
    ("CMS.INITBYDIM k 10 2; CMS.INCRBY k a 4294967295 a 5", 2, 2),
    ("TOPK.RESERVE k 2; TOPK.INCRBY k a 1 b x", 1, 1),
    ("TS.CREATE k; TS.MADD k 1 1 k 1 2 k 2 x", 2, 0),
    ("JSON.SET k $ [1,1e308,2]; JSON.NUMMULTBY k $.* 10", 1, 0),
    ("JSON.SET k $ [[1,2],[]]; JSON.ARRINSERT k $.* 1 9", 1, 0),
]
"""Requests, the errors in the reply to the last one, and those that the replica logs as CRITICAL."""


@contextlib.contextmanager
def ours(*options):
    with Server(config={"modules": "all", "repl-diskless-sync-delay": 0}) as server:
        yield server


@contextlib.contextmanager
def replicated(start):
    options = "--repl-diskless-sync-delay", "0"
    with start(*options) as one, start(*options) as two, Talk(one.port) as primary, Talk(two.port) as replica:
        replica.ask("REPLICAOF", "127.0.0.1", one.port)
        wait_until(lambda: "master_link_status:up" in str(replica.ask("INFO", "replication")))
        yield primary, replica


def play(requests, primary, replica):
    primary.ask("FLUSHALL")
    for each in (primary, replica):
        each.ask("CONFIG", "RESETSTAT")
    for request in requests.split(";"):
        primary.ask(*request.split())
    primary.ask("SET", "last", 1)
    primary.ask("WAIT", 1, 30_000)


@pytest.mark.parametrize("start", [ours, pytest.param(real_modules, marks=pytest.mark.real_server)])
def test_errors_are_counted_as_by_the_real_modules(start):
    with replicated(start) as (primary, replica):
        for requests, errors, critical in FAILURES:
            play(requests, primary, replica)
            assert f"total_error_replies:{errors}" in str(primary.ask("INFO", "stats")), requests
            assert "failed_calls=1" in str(primary.ask("INFO", "commandstats")), requests
            assert f"unexpected_error_replies:{critical}" in str(replica.ask("INFO", "stats")), requests


def test_the_replica_gets_a_document_that_was_changed_half_way():
    with replicated(ours) as (primary, replica):
        play("JSON.SET k $ [0.1,1e308]; EXPIRE k 1000; JSON.NUMMULTBY k $.* 3", primary, replica)
        assert "[0.30000000000000004,1e308]" in str(replica.ask("JSON.GET", "k"))
        assert replica.ask("PEXPIRETIME", "k") == primary.ask("PEXPIRETIME", "k")
