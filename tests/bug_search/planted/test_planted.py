"""Each planted bug is found, and no mended twin raises an alarm.

The twin of a bug for one of the default kinds gets all of these. The exception is `lost_write`, which only
code that uses WAIT can survive. Other twins get the kind that finds their bug.
"""

from __future__ import annotations

import json
import shlex
from contextlib import ExitStack

import pytest

from pyredis_cluster import ClusterCheck, SentinelGroup, try_faults
from pyredis_cluster.finders.cluster_check.rules import RULES
from pyredis_cluster.finders.faults import ALL_KINDS, KINDS
from tests.bug_search.planted import Planted, caches, connections, kept_by, limiters, locks, payments, queues
from tests.deployment.test_profiles import REFUSED

pytest_plugins = "pytester"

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


def prepare(case, servers):
    servers.reset()
    kept_by(servers).clear()
    for words in map(str.split, case.given):
        is_cluster = hasattr(servers, "node_for")
        (servers.node_for(words[1]) if is_cluster else getattr(servers, "primary", servers)).run(*words)


def play(case, servers, variant):
    """Run a scenario, and close the clients that it got from `servers.client()`.

    A test plays dozens of times, and a client that is left to the garbage collector may cause a warning.
    """
    prepare(case, servers)
    new_client = servers.client
    with ExitStack() as clients, pytest.MonkeyPatch.context() as patch:
        patch.setattr(servers, "client", lambda **options: clients.enter_context(new_client(**options)))
        case.scenario(servers, variant)


def test_each_rule_and_fault_kind_has_a_planted_bug():
    of_profiles = {rule for _, rule, _, _ in REFUSED} | {"no_keyspace_events", "set_up"}
    assert {case.found_by for case in ALL.values()} | of_profiles == {*RULES, *ALL_KINDS}


@those_found_by(RULES)
def test_cluster_check_reports_the_rules_that_each_planted_case_breaks(case, redis_server):
    for variant, expected in ((case.bug, {case.found_by}), (case.twin, set())):
        with ClusterCheck() as check:
            play(case, redis_server, variant)
        assert check.report().requests
        assert {finding.rule for finding in check.report().findings} == expected


@pytest.mark.level(3)
@those_found_by(ALL_KINDS)
def test_fault_runs_find_the_planted_bug(case, request):
    servers = request.getfixturevalue(case.fixture)
    with pytest.raises(AssertionError, match=rf'^fails when (?s:.*)replay: at="{case.found_by}'):
        try_faults(lambda: play(case, servers, case.bug), case.found_by, outage_s=OUTAGE_S)


@pytest.mark.level(3)
@those_found_by(ALL_KINDS)
def test_fixed_version_passes_the_fault_runs(case, request):
    servers = request.getfixturevalue(case.fixture)
    kinds = [kind for kind in KINDS if kind != "lost_write" or kind == case.found_by]
    kinds = kinds if case.found_by in KINDS else [case.found_by]
    summary = try_faults(lambda: play(case, servers, case.twin), *kinds, outage_s=OUTAGE_S)
    assert not summary.startswith("0 of")
    assert summary.endswith("; 0 failed")


SEARCHED = """
import pytest
from tests.bug_search.planted.test_planted import ALL, hosted, prepare

CASE = ALL["{name}"]

@pytest.fixture
def servers({case.fixture}):
    prepare(CASE, {case.fixture})
    return {case.fixture}

@pytest.mark.parametrize("variant", ["bug", "twin"])
def test_it(servers, variant):
    CASE.scenario(servers, getattr(CASE, variant))
"""


@pytest.mark.level(3)
@pytest.mark.parametrize("name", [name for name, case in ALL.items() if case.found_by in ALL_KINDS])
def test_search_reports_the_planted_bug_but_not_its_fixed_version(name, pytester, pytestconfig):
    case = ALL[name]
    pytester.makeini(f"[pytest]\npythonpath = {shlex.quote(str(pytestconfig.rootpath))}")
    pytester.makepyfile(test_searched=SEARCHED.format(name=name, case=case))
    options = ["-p", "no:asyncio", "--redis-find-bugs-json=bugs.json", f"--redis-fault-outage={OUTAGE_S}"]
    for variant in ("bug", "twin"):
        test = f"test_searched.py::test_it[{variant}]"
        # In this process, collecting the garbage of all earlier tests could exceed the search's time limit.
        result = pytester.runpytest_subprocess(test, f"--redis-fault-kinds={case.found_by}", *options)
        assert result.parseoutcomes()["passed"] == 1
        report = json.loads((pytester.path / "bugs.json").read_text())
        assert bool(report["findings"]) == (variant == "bug")
        assert report["tried"] or case.twin is caches.from_primary  # No replica answers it.
