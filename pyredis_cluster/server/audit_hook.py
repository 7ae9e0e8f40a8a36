"""Our audit hook (see `sys.addaudithook`), which a thread can mute when it must not run any Python code."""

from __future__ import annotations

import operator
import sys
from collections.abc import Callable
from typing import Any, Final

from pyredis_cluster.server import real_time

Handler = Callable[[str, tuple[Any, ...]], object]
"""A function that is called with the name and the arguments of an audit event."""

MUTED: Final[Handler] = operator.is_
"""A handler that has no effect, and is written in C."""


class _PerThreadHook(real_time.ThreadLocal):
    """An audit hook that calls `handler`.

    A thread mutes it by setting `handler` to `MUTED`, and unmutes it by deleting that attribute again.
    """

    handler: Handler = MUTED
    __call__ = property(operator.attrgetter("handler"))  # A method would run Python code, even when muted.


AUDIT_HOOK: Final = _PerThreadHook()


def install_audit_hook(handler: Handler) -> None:
    """Pass the audit events of all threads to `handler`. Call this only once, because it cannot be undone."""
    _PerThreadHook.handler = staticmethod(handler)
    sys.addaudithook(AUDIT_HOOK)
