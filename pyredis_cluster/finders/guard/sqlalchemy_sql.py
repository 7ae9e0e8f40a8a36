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
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy
from pyredis_cluster.finders.guard.sql import NOT_ROLLED_BACK, Statement, first_keyword, is_temporary_sqlite

_ROW_LOCK: Final = re.compile(r"\bFOR (NO KEY )?(UPDATE|SHARE)\b|\bpg_advisory", re.IGNORECASE)


class SqlAlchemyWatch:
    """Reports the SQL writes of SQLAlchemy that would remain in the database after the test.

    Writes in a transaction that the test rolls back are allowed. Calls that the search repeats may write only
    with `allows_writes`. Set that if an earlier run of the test has rolled its writes back, as
    `has_seen_rollback` shows.
    """

    def __init__(self, policy: SideEffectPolicy, *, allows_writes: bool) -> None:
        self._policy = policy
        self._allows_writes = allows_writes
        self._test_thread = threading.get_ident()
        self._with_open_writes: WeakSet[Any] = WeakSet()
        """The connections with writes that are neither committed nor rolled back yet."""
        self._extra_call_connections: WeakSet[Any] = WeakSet()
        """The connections that only repeated calls have used, in threads other than the test's."""
        self.has_seen_rollback = False

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Watch all engines during the block, which must include the teardown of the fixtures.

        In the run that only records side effects, also report writes that are still uncommitted on exit.
        """
        if "sqlalchemy.engine" not in sys.modules:
            yield
            return
        events = sys.modules["sqlalchemy.event"]
        engine_class = sys.modules["sqlalchemy.engine"].Engine
        listeners = {
            "begin": self._note_begin,
            "before_cursor_execute": self._check_statement,
            "commit": self._check_commit,
            "commit_twophase": self._check_commit,
            "rollback": self._note_rollback,
            "rollback_savepoint": self._note_savepoint_rollback,
        }
        with contextlib.ExitStack() as listening:
            for name, listener in listeners.items():
                events.listen(engine_class, name, listener)
                listening.callback(events.remove, engine_class, name, listener)
            yield
        if self._with_open_writes and self._policy.phase is Phase.TEARDOWN:
            # A fixture with a wider scope may commit these writes later.
            self._policy.report_effect(NOT_ROLLED_BACK)

    def release_locks(self) -> None:
        """Roll back the transactions that repeated calls have left open in other threads.

        Their locks would block a later DROP TABLE.
        """
        for connection in list(self._extra_call_connections):
            _roll_back_in_driver(connection)

    def _note_begin(self, connection: Any) -> None:
        """Remember the connection if a repeated call begins a transaction outside the test's thread."""
        if self._policy.phase is not Phase.EXTRA_CALLS or threading.get_ident() == self._test_thread:
            return
        if not self._is_disposable(connection):
            self._extra_call_connections.add(connection)

    def _check_statement(self, connection: Any, cursor: object, sql: str, *_: object) -> None:
        """Report a SQL statement as a side effect if no rollback will undo it.

        Remember any other write, in case it is committed later. In a call that the search repeats, also
        report row locks, which would not work there as they do in production.
        """
        if threading.get_ident() == self._test_thread:
            self._extra_call_connections.discard(connection)
        phase = self._policy.phase
        statement = Statement.classify(sql)
        if phase is Phase.EXTRA_CALLS and _ROW_LOCK.search(sql):
            self._policy.report_effect(NO_ROW_LOCKS)
        if phase in (Phase.UNWATCHED, Phase.LAST_TEARDOWN):
            return
        if statement is Statement.HARMLESS or self._is_disposable(connection):
            return
        # A teardown may delete anything. But an INSERT or UPDATE may save objects that a call has created.
        if phase is Phase.TEARDOWN and first_keyword(sql) not in ("INSERT", "UPDATE"):
            return
        if statement is Statement.OTHER or _is_autocommit(connection):
            self._policy.report_effect(NOT_ROLLED_BACK)
        if phase is Phase.EXTRA_CALLS and not self._may_extra_calls_write(connection):
            self._policy.report_effect(NOT_ROLLED_BACK)
        self._with_open_writes.add(connection)

    def _may_extra_calls_write(self, connection: Any) -> bool:
        """Return whether a call that the search repeats may write on this connection.

        The connection must be the test's own, which is rolled back, and no other connection of its engine may
        have uncommitted writes. Two transactions could deadlock, and not even Ctrl-C would end that.
        """
        if not self._allows_writes or connection in self._extra_call_connections:
            return False
        return all(
            other is connection for other in self._with_open_writes if other.engine is connection.engine
        )

    def _check_commit(self, connection: Any, *_: object) -> None:
        """Report a commit as a side effect if the connection has uncommitted writes.

        In a run with repeated calls, the writes may come from those calls, so roll them back first.
        """
        if connection not in self._with_open_writes:
            return
        self._with_open_writes.discard(connection)
        if not self._policy.is_rehearsal:
            _roll_back_in_driver(connection)
        self._policy.report_effect(NOT_ROLLED_BACK)

    def _note_rollback(self, connection: Any) -> None:
        """Forget a connection's uncommitted writes, and set `has_seen_rollback` if it had any."""
        if connection in self._with_open_writes:
            self._with_open_writes.discard(connection)
            self.has_seen_rollback = True

    def _note_savepoint_rollback(self, connection: Any, *_: object) -> None:
        """Treat a rollback to a savepoint as a full rollback, if it happens in a fixture's teardown."""
        if self._policy.phase is Phase.TEARDOWN:
            self._note_rollback(connection)

    def _is_disposable(self, connection: Any) -> bool:
        """Return whether the connection is to a SQLite database in memory or in a temporary file."""
        name = connection.engine.url.database or ""
        return connection.dialect.name == "sqlite" and is_temporary_sqlite(name, self._policy)


def _is_autocommit(connection: Any) -> bool:
    """Return whether SQLAlchemy or the driver is in autocommit mode. If that is unknown, return True."""
    is_autocommit = getattr(connection, "_is_autocommit_isolation", None)
    if is_autocommit is None or is_autocommit() or not connection.in_transaction():
        return True
    return getattr(connection.connection, "autocommit", False) is True


def _roll_back_in_driver(connection: Any) -> None:
    """Roll back on the driver's connection, bypassing SQLAlchemy and its events. Ignore any error."""
    with contextlib.suppress(Exception):  # The connection is closed, or belongs to another thread.
        connection.connection.rollback()
