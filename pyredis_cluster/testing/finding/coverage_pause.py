"""Keeps the bug search's runs out of a project's coverage, since no test checks the lines they reach."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any, Final

import pytest

_TOOL_IDS: Final = range(6)
"""All ids that a tool can have in `sys.monitoring`."""
_EVENTS: Final = ("PY_START", "PY_RESUME", "PY_RETURN", "LINE", "JUMP", "BRANCH_LEFT", "BRANCH_RIGHT")
_CHILD_PROCESS_VARIABLES: Final = ("COVERAGE_PROCESS_START", "COVERAGE_PROCESS_CONFIG", "COV_CORE_SOURCE")
"""The environment variables that turn coverage on in a child process."""


@contextlib.contextmanager
def pause_coverage() -> Iterator[None]:
    """Keep coverage.py from recording during the block, in any thread or new child process."""
    coverage: Any = sys.modules.get("coverage")
    coverage_class = getattr(coverage, "Coverage", None)
    measurements = getattr(coverage_class, "_instances", ())
    with pytest.MonkeyPatch.context() as patches, _pause_monitoring(), contextlib.ExitStack() as stack:
        for name in _CHILD_PROCESS_VARIABLES:
            patches.delenv(name, raising=False)
        for measurement in measurements:
            # Other threads keep their trace functions, so the lines go to data that is never saved.
            collector = measurement._collector
            collector.flush_data()
            discarded = coverage.CoverageData(no_disk=True)
            patches.setattr(collector, "covdata", discarded)
            stack.callback(discarded.erase)
            stack.callback(collector.flush_data)
        yield


@contextlib.contextmanager
def _pause_monitoring() -> Iterator[None]:
    """Remove coverage.py's `sys.monitoring` callbacks during the block.

    They turn themselves off for each line after its first run, so a line that ran in the block would never be
    recorded.
    """
    monitoring: Any = getattr(sys, "monitoring", None)
    if monitoring is None:  # before Python 3.12
        yield
        return
    tools = [tool for tool in _TOOL_IDS if monitoring.get_tool(tool) == "coverage.py"]
    events = [getattr(monitoring.events, name) for name in _EVENTS if hasattr(monitoring.events, name)]
    with contextlib.ExitStack() as stack:
        for tool in tools:
            for event in events:
                callback = monitoring.register_callback(tool, event, None)
                stack.callback(monitoring.register_callback, tool, event, callback)
        yield
