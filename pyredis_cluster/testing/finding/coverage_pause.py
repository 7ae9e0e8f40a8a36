"""Keeps the runs of a search out of a project's coverage, since no test checks what they reach."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any, Final

_TOOL_IDS: Final = range(6)
_EVENTS: Final = ("PY_START", "PY_RESUME", "PY_RETURN", "LINE", "JUMP", "BRANCH_LEFT", "BRANCH_RIGHT")


@contextlib.contextmanager
def without_coverage() -> Iterator[None]:
    """A context in which coverage.py gets no events from `sys.monitoring`, which Python 3.12 has added.

    Its other ways of measuring use the trace function, which the search replaces with its own.
    """
    monitoring: Any = getattr(sys, "monitoring", None)
    with contextlib.ExitStack() as stack:
        for tool in _TOOL_IDS:
            if monitoring and monitoring.get_tool(tool) == "coverage.py":
                for event in filter(None, (getattr(monitoring.events, name, None) for name in _EVENTS)):
                    callback = monitoring.register_callback(tool, event, None)
                    stack.callback(monitoring.register_callback, tool, event, callback)
        yield
