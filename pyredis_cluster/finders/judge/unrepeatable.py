"""Explains why a test that has passed once fails when it is repeated without a fault."""

from __future__ import annotations

import re
from typing import Final

from pyredis_cluster.finders.points import RAISE_RUN_LIMIT, Obstacle
from pyredis_cluster.finders.record.failures import Failure

_LOOP_ERRORS: Final = re.compile(r"Event loop is closed|to a different (event )?loop")
"""Only the message tells these errors of asyncio from another RuntimeError."""


def explain_unrepeatable(failure: Failure) -> Obstacle:
    """Return the reason to leave out a test whose repetition has ended with `failure`, and what helps."""
    if failure.is_timeout:
        return Obstacle("because the test times out when it is repeated without a fault", RAISE_RUN_LIMIT)
    if _LOOP_ERRORS.search(failure.text):
        return Obstacle(
            "because the repeated test uses an object of an earlier event loop",
            "Create that client, lock or queue in a fixture, or use one event loop for the whole session.",
        )
    return Obstacle(
        "because the test fails when it is repeated without a fault", "Reset the test's state in a fixture."
    )
