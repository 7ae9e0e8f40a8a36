"""The advice of the cluster check fits the library that has sent the request."""

from __future__ import annotations

import pytest
import redis

from pyredis_cluster import ClusterCheck
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.protocol.words import split_words
from tests.support.wire import RawClient

LIBRARIES = ("redis-py", "valkey-py", "ioredis", "node-redis")


def findings_of(server, lines, library="", **options):
    with ClusterCheck(**options) as check, RawClient(server.port) as client:
        client.call("CLIENT", "SETINFO", "LIB-NAME", library)
        for line in lines.split(";"):
            client.call(*split_words(line.encode()))
    return check.report().findings


def libraries_in(text):
    return [library for library in LIBRARIES if library in text]


def test_only_a_rule_about_a_library_names_it():
    naming = [name for name, rule in RULES.items() if libraries_in(rule.problem + rule.advice)]
    assert naming == ["pipelined_command"]


@pytest.mark.parametrize(
    ("library", "named"),
    [
        *((library, [library]) for library in LIBRARIES),
        ("ioredis(bullmq_v5)", ["ioredis"]),
        ("go-redis(,go1.22)", []),
        ("", []),
    ],
)
@pytest.mark.parametrize(
    ("lines", "hosted"),
    [
        ("MULTI;INCR a;INCR b;EXEC", None),
        ("KEYS *", None),
        ("MGET a b", None),
        ("KEYS *", "elasticache-serverless"),
    ],
)
def test_a_finding_names_only_the_library_of_its_client(redis_server, lines, hosted, library, named):
    (finding,) = findings_of(redis_server, lines, library, hosted=hosted)
    assert libraries_in(finding.problem + finding.advice) == named


@pytest.mark.skipif(redis.VERSION < (5,), reason="redis-py 4 does not name itself")
def test_redis_py_is_recognized(redis_server):
    with ClusterCheck() as check:
        redis_server.client().keys()
    assert 'target_nodes="primaries"' in check.report().findings[0].advice


@pytest.mark.parametrize(
    ("lines", "is_bull"),
    [
        ("BRPOPLPUSH bull:mail:wait bull:mail:active 0.001", True),
        ("MULTI;HGETALL bull:mail:1;HGETALL bull:mail:2;EXEC", True),
        ("EVAL \"redis.call('GET', 'app:mail:7')\" 3 app:mail:wait app:mail:paused app:mail:id", True),
        ("SUNION bull:1 bull:2", False),
        ("SUNION orders:active orders:completed orders:failed", False),
        ("SUNION bull:{mail}:wait bull:{post}:wait", False),
        ("MOVE bull:mail:wait 1", False),
    ],
)
def test_keys_of_bull_get_the_advice_to_set_its_prefix(redis_server, lines, is_bull):
    findings = findings_of(redis_server, lines, "ioredis")
    assert {"{prefix: '{mail}'}" in finding.advice for finding in findings} == {is_bull}
