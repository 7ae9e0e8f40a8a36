"""Primaries are killed, paused and restarted while clients write and slots move. Only failovers lose writes.

`PYREDIS_TEST_CHAOS_S=600` sets the duration; `python -m tests.nemesis` does the same with real servers.
"""

from __future__ import annotations

import os

import pytest

from tests.nemesis.life import live
from tests.support.seed import SEED
from tests.support.servers import needs_tool, our_program

pytestmark = [pytest.mark.real_server, needs_tool("redis-cli")]

DURATION_S = float(os.environ.get("PYREDIS_TEST_CHAOS_S", "30"))


def test_what_was_acknowledged_is_lost_to_failovers_alone() -> None:
    report = live(our_program(), SEED, DURATION_S)
    assert not report.verdict.unexplained, f"{report}\n{report.verdict.unexplained}\n{report.story}"
    assert report.writes > 50 * DURATION_S
    assert report.moves > DURATION_S / 5
    # There can be fewer failovers than faults: a primary that returns quickly is not replaced.
    assert report.failovers <= sum(report.faults.values())
