"""Two typical bugs of cluster buses are added on purpose, and the simulation must find them.

Each must be found within 500 seeds; which seed finds it depends on every detail of the servers. The first
bug, failure reports that never expire, is found in about one of 18 runs without network faults. The second
bug, a vote that is not saved to disk, is found in one of 250 runs, since the voter must lose power before it
saves anything else. That search takes minutes.
"""

from __future__ import annotations

import pytest

from pyredis_cluster.cluster import failure, receive, voting
from pyredis_cluster.cluster.messages import Header
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.state import ClusterState
from tests.simulation.life import live

_SEEDS = range(500)
_SEEDS_WITHOUT_LOST_LINKS = _SEEDS[3::4]
"""The seeds of runs in which links do not fail.

In other runs, messages can have any delay, so it cannot be checked whether failure reports are outdated.
"""


def _first_violation(seeds: range) -> str:
    """Return the broken rule of the first run that fails, or an empty string."""
    for seed in seeds:
        try:
            live(seed)
        except AssertionError as error:
            return str(error).splitlines()[0]
    return ""


def test_a_vote_that_is_not_saved_before_it_leaves(monkeypatch: pytest.MonkeyPatch) -> None:
    def forgetful(state: ClusterState, sender: KnownNode, request: Header) -> None:
        saved = state.out.save, state.out.fsync
        voting.handle_auth_request(state, sender, request)
        state.out.save, state.out.fsync = saved

    monkeypatch.setattr(receive, "handle_auth_request", forgetful)
    assert "voted" in _first_violation(_SEEDS)


def test_failure_reports_that_do_not_expire(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failure, "_expire_reports", lambda state, node: None)
    assert "suspected by" in _first_violation(_SEEDS_WITHOUT_LOST_LINKS)
