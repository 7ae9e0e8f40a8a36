"""Saves and restores the data of all servers in this process, including servers that start later."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from pyredis_cluster.deployment.data.undo_log import note_use
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import is_application
from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.servers.interception import EVERYWHERE, call_in_server_thread

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.testing.servers.base import ServerGroup


@contextlib.contextmanager
def save_data() -> Iterator[Callable[[], None]]:
    """Save the data of all servers, and yield a function that restores it. It can be called many times.

    A group of servers is saved only when it gets its first request in the block.
    """
    saver = _Saver()
    with EVERYWHERE.intercept_with(saver):
        yield saver.restore


class _Saver:
    """An `Interceptor` that takes a checkpoint of each group of servers before its first request."""

    def __init__(self) -> None:
        self._checkpoints: dict[ServerGroup[Any], Checkpoint] = {}

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Run a request. If it comes from the application, first save the data that it may use."""
        if is_application(session):
            self._save_group(session)
            entry = session.server.table.find(argv)
            if entry is not None and entry.takes(len(argv)):
                _note_keys(session, entry, argv)
        proceed(session, argv)

    def _save_group(self, session: Session) -> None:
        """Take a checkpoint of the group that has the session's server, unless it already has one."""
        for group in list(EVERYWHERE.groups):
            if group in self._checkpoints:
                continue
            if any(server.state is session.server for server in group.surroundings.servers):
                self._checkpoints[group] = Checkpoint(group.deployment)

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Note the keys of a command that a script is about to run."""
        _note_keys(caller, entry, argv)

    def restore(self) -> None:
        """Restore each group of servers that has had a request to its checkpoint."""
        for group, checkpoint in self._checkpoints.copy().items():
            call_in_server_thread(group, checkpoint.restore)


def _note_keys(session: Session, entry: Entry, argv: Request) -> None:
    """Tell the checkpoints which keys a request is about to use, so that their TTLs are restored, too."""
    for key in routed_keys(session, entry, argv):
        note_use(session.call.db, key)
