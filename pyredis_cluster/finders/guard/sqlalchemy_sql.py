"""Notices when SQLAlchemy is about to write rows that would outlast the test."""

from __future__ import annotations

import contextlib
import re
import sys
import threading
from collections.abc import Iterator
from typing import Any, Final
from weakref import WeakSet

from pyredis_cluster.finders.frameworks.base import NO_ROW_LOCKS
from pyredis_cluster.finders.guard.boundary import Boundary, Phase
from pyredis_cluster.finders.guard.sql import NOT_ROLLED_BACK, Statement, is_temporary_sqlite, verb_of

_ROW_LOCK: Final = re.compile(r"\bFOR (NO KEY )?(UPDATE|SHARE)\b|\bpg_advisory", re.IGNORECASE)


class SqlAlchemyWatch:
    """Writes are safe in the test's own transaction, if that is rolled back.

    Extra calls may write only if `allows_writes`, which says that the test was seen to roll its writes back.
    """

    def __init__(self, boundary: Boundary, *, allows_writes: bool) -> None:
        self._boundary = boundary
        self._allows_writes = allows_writes
        self._test_thread = threading.get_ident()
        self._uncommitted: WeakSet[Any] = WeakSet()
        """The connections with writes whose fate is open."""
        self._strangers: WeakSet[Any] = WeakSet()
        """The connections that only extra calls have used, in other threads than the test's."""
        self.has_seen_rollback = False

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """A context in which all engines are watched. It must include the teardown of the fixtures."""
        if "sqlalchemy.engine" not in sys.modules:
            yield
            return
        events = sys.modules["sqlalchemy.event"]
        engines = sys.modules["sqlalchemy.engine"].Engine
        listeners = {
            "begin": self._begins,
            "before_cursor_execute": self._executes,
            "commit": self._commits,
            "commit_twophase": self._commits,
            "rollback": self._rolls_back,
            "rollback_savepoint": self._rolls_back_savepoint,
        }
        with contextlib.ExitStack() as listening:
            for name, listener in listeners.items():
                events.listen(engines, name, listener)
                listening.callback(events.remove, engines, name, listener)
            yield
        if self._uncommitted and self._boundary.phase is Phase.TEARDOWN:
            self._boundary.cross(NOT_ROLLED_BACK)  # A wider fixture may commit them.

    def release_locks(self) -> None:
        """End the transactions that threads of extra calls left open. They would block DROP TABLE."""
        for connection in list(self._strangers):
            _roll_back_in_driver(connection)

    def _begins(self, connection: Any) -> None:
        """Note a transaction that an extra call begins in another thread than the test's."""
        if self._boundary.phase is not Phase.EXTRA_CALLS or threading.get_ident() == self._test_thread:
            return
        if not self._is_disposable(connection):
            self._strangers.add(connection)

    def _executes(self, connection: Any, cursor: object, sql: str, *_: object) -> None:
        """Note a write, and report it if no rollback will undo it. Also report an extra call's row lock."""
        if threading.get_ident() == self._test_thread:
            self._strangers.discard(connection)
        phase = self._boundary.phase
        statement = Statement.of(sql)
        if phase is Phase.EXTRA_CALLS and _ROW_LOCK.search(sql):
            self._boundary.cross(NO_ROW_LOCKS)
        if phase in (Phase.UNWATCHED, Phase.LAST_TEARDOWN):
            return
        if statement is Statement.HARMLESS or self._is_disposable(connection):
            return
        # A fixture may clean up as it likes. But it may also save objects that a call has left in a session.
        if phase is Phase.TEARDOWN and verb_of(sql) not in ("INSERT", "UPDATE"):
            return
        if statement is Statement.OTHER or _commits_at_once(connection):
            self._boundary.cross(NOT_ROLLED_BACK)
        if phase is Phase.EXTRA_CALLS and not self._is_tests_transaction(connection):
            self._boundary.cross(NOT_ROLLED_BACK)
        self._uncommitted.add(connection)

    def _is_tests_transaction(self, connection: Any) -> bool:
        """Whether extra calls may write on a connection: it is the test's, and its engine's only writer.

        A second transaction could wait for a lock of the first forever, where not even Ctrl-C ends it.
        """
        if not self._allows_writes or connection in self._strangers:
            return False
        return all(other is connection for other in self._uncommitted if other.engine is connection.engine)

    def _commits(self, connection: Any, *_: object) -> None:
        """Report the commit of noted writes. If extra calls have made them, roll them back first."""
        if connection not in self._uncommitted:
            return
        self._uncommitted.discard(connection)
        if not self._boundary.is_rehearsal:  # The writes may be those of extra calls.
            _roll_back_in_driver(connection)
        self._boundary.cross(NOT_ROLLED_BACK)

    def _rolls_back(self, connection: Any) -> None:
        """Note that the writes on a connection are undone."""
        if connection in self._uncommitted:
            self._uncommitted.discard(connection)
            self.has_seen_rollback = True

    def _rolls_back_savepoint(self, connection: Any, *_: object) -> None:
        """Count a rollback to a savepoint as a full one if the teardown of a fixture makes it."""
        if self._boundary.phase is Phase.TEARDOWN:
            self._rolls_back(connection)

    def _is_disposable(self, connection: Any) -> bool:
        """Whether the database is a temporary one of SQLite."""
        name = connection.engine.url.database or ""
        return connection.dialect.name == "sqlite" and is_temporary_sqlite(name, self._boundary)


def _commits_at_once(connection: Any) -> bool:
    """Whether SQLAlchemy or the driver is in autocommit mode. If that cannot be told, assume so."""
    is_autocommit = getattr(connection, "_is_autocommit_isolation", None)
    if is_autocommit is None or is_autocommit() or not connection.in_transaction():
        return True
    return getattr(connection.connection, "autocommit", False) is True


def _roll_back_in_driver(connection: Any) -> None:
    with contextlib.suppress(Exception):  # The connection is closed, or belongs to another thread.
        connection.connection.rollback()
