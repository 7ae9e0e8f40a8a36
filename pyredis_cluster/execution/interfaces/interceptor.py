"""Lets a tool of a test see the requests of a server before they run. Other servers have no interceptor."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.execution.table import Entry

Proceed = Callable[["Session", list[bytes]], None]
"""Runs a request as the server does without the interceptor."""


class Interceptor(Protocol):
    """Gets each request of each client, and each command of a script."""

    def intercept(self, session: Session, argv: list[bytes], proceed: Proceed) -> None:
        """Called in place of running a request. Must call `proceed` or `session.hold` with it."""

    def script_calls(self, caller: Session, script: list[bytes], entry: Entry, argv: list[bytes]) -> None:
        """Called before the command `argv` runs in a script, which `caller` has started with `script`."""
