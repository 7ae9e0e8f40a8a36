"""Keeps a trace or profile function alive when a thread that has outlived its test removes it.

CPython 3.11 looks up the function, allocates a frame object, and then calls the function, without holding a
reference to it. The allocation can start a garbage collection, whose finalizers are traced, too. If the
function is removed and freed there, the process crashes. So a hook needs a second reference at all times:
its owner has one during the test, and this module afterwards.
"""

from __future__ import annotations

import sys
from typing import Final

from pyredis_cluster.interpreter.threads import ThreadLocal

_KEPT: Final = ThreadLocal()


def keep_trace_function() -> None:
    """Keep this thread's trace function alive, until the thread ends or calls this again."""
    _KEPT.trace_function = sys.gettrace()


def keep_profile_function() -> None:
    """Keep this thread's profile function alive, until the thread ends or calls this again."""
    _KEPT.profile_function = sys.getprofile()
