"""Saves the data of all servers of this process, including those that start later."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from pyredis_cluster.finders.callers import is_application
from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.servers.interception import EVERYWHERE, call_in_thread_of

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.testing.servers.base import Hosted


@contextlib.contextmanager
def saved_data() -> Iterator[Callable[[], None]]:
    """A context with a function that restores the present data, as often as it is called."""
    saver = _Saver()
    with EVERYWHERE.by(saver):
        yield saver.restore


class _Saver:
    """An `Interceptor` that takes a checkpoint of each group of servers before its first request."""

    def __init__(self) -> None:
        self._checkpoints: dict[Hosted[Any], Checkpoint] = {}

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        for group in list(EVERYWHERE.groups) if is_application(session) else ():
            if group not in self._checkpoints and any(
                x.state is session.server for x in group.surroundings.servers
            ):
                self._checkpoints[group] = Checkpoint(group.deployment)
        proceed(session, argv)

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        pass

    def restore(self) -> None:
        for group, checkpoint in self._checkpoints.copy().items():
            call_in_thread_of(group, checkpoint.restore)
