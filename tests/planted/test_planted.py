"""Each planted bug is found, and no mended twin raises an alarm.

The twin of a bug for one of the default kinds gets all of these. The exception is `lost_write`, which only
code that uses WAIT can survive. Other twins get the kind that finds their bug.
"""

from __future__ import annotations

import pytest

from pyredis_cluster import ClusterCheck, SentinelGroup, try_faults
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.finders.fault_runs.kinds import ALL_KINDS, KINDS
from tests.planted import Planted, caches, connections, limiters, locks, payments, queues

OUTAGE_S = 2
ALL = {
    name: value
    for module in (payments, queues, locks, limiters, caches, connections)
    for name, value in vars(module).items()
    if isinstance(value, Planted)
}


@pytest.fixture
def hosted():
    with SentinelGroup(replicas=1, sentinels=0, endpoint=True) as group:
        yield group


def those_found_by(names):
    return pytest.mark.parametrize(
        "case", [pytest.param(case, id=name) for name, case in ALL.items() if case.found_by in names]
    )


def play(case, servers, variant):
    servers.reset()
    for words in map(str.split, case.given):
        is_cluster = hasattr(servers, "node_for")
        (servers.node_for(words[1]) if is_cluster else getattr(servers, "primary", servers)).run(*words)
    case.scenario(servers, variant)


def test_there_is_a_bug_for_each_rule_and_kind():
    assert {case.found_by for case in ALL.values()} == {*RULES, *ALL_KINDS}


@those_found_by(RULES)
def test_the_check(case, redis_server):
    for variant, expected in ((case.bug, {case.found_by}), (case.twin, set())):
        with ClusterCheck() as check:
            play(case, redis_server, variant)
        assert check.report().requests
        assert {finding.rule for finding in check.report().findings} == expected


@pytest.mark.long
@those_found_by(ALL_KINDS)
def test_faults_find_the_bug(case, request):
    servers = request.getfixturevalue(case.fixture)
    with pytest.raises(AssertionError, match=rf'^fails when (?s:.*)replay: at="{case.found_by}'):
        try_faults(lambda: play(case, servers, case.bug), case.found_by, outage_s=OUTAGE_S)


@pytest.mark.long
@those_found_by(ALL_KINDS)
def test_the_twin_survives_faults(case, request):
    servers = request.getfixturevalue(case.fixture)
    kinds = [kind for kind in KINDS if kind != "lost_write" or kind == case.found_by]
    kinds = kinds if case.found_by in KINDS else [case.found_by]
    summary = try_faults(lambda: play(case, servers, case.twin), *kinds, outage_s=OUTAGE_S)
    assert not summary.startswith("0 of")
    assert summary.endswith("; 0 failed")
