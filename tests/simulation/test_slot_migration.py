"""Atomic slot migration loses no more writes than Valkey's, and the simulation notices bugs that would.

`python -m tests.simulation --migrations 0 499` runs more seeds.
"""

import pytest

from pyredis_cluster.cluster.migration.exporting import Export
from pyredis_cluster.cluster.migration.job import Job
from pyredis_cluster.server.cluster.migration.outflow import Outflow
from tests.simulation.slot_migration import live


@pytest.mark.parametrize("seed", range(12))
def test_no_write_is_lost(seed):
    assert live(seed)["writes"]


@pytest.mark.parametrize(
    ("owner", "name", "bug"),
    [
        pytest.param(Job, "pauses_writes", False, id="the source does not pause"),
        pytest.param(Outflow, "_forward", lambda self, batch: None, id="changes are not sent"),
        pytest.param(Export, "abort", Job.abort, id="the source resumes writes when the link closes"),
    ],
)
def test_a_bug_is_caught(monkeypatch, owner, name, bug):
    monkeypatch.setattr(owner, name, bug)
    with pytest.raises(AssertionError, match="lost writes"):
        list(map(live, range(0, 500, 4)))
