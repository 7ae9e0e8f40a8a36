"""Notices when Django is about to write rows that would outlast the test."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.guard.boundary import SideEffectPolicy
from pyredis_cluster.finders.guard.sql import NOT_ROLLED_BACK, Statement, is_temporary_sqlite


class DjangoWatch:
    """Reports the SQL writes of Django that would remain in the database after the test.

    Writes that are never committed are allowed. So are all writes if the database `is_flushed` after the
    test.
    """

    def __init__(self, boundary: SideEffectPolicy, *, is_flushed: bool) -> None:
        self._boundary = boundary
        self._is_flushed = is_flushed
        self._written: set[object] = set()
        """The connections on which the test has written."""

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Watch all of Django's database connections during the block."""
        if "django.db.backends.base.base" not in sys.modules:
            yield
            return
        connections = sys.modules["django.db.backends.base.base"].BaseDatabaseWrapper
        cursors = sys.modules["django.db.backends.utils"].CursorWrapper
        usual_execute = cursors._execute_with_wrappers
        usual_callproc = cursors.callproc
        usual_commit = connections.commit

        def execute(cursor: Any, sql: object, *args: Any, **options: Any) -> Any:
            self._check_statement(cursor.db, Statement.classify(str(sql)))
            return usual_execute(cursor, sql, *args, **options)

        def callproc(cursor: Any, *args: Any, **options: Any) -> Any:
            self._check_statement(cursor.db, Statement.OTHER)
            return usual_callproc(cursor, *args, **options)

        def commit(connection: Any) -> None:
            self._check_commit(connection)
            usual_commit(connection)

        with (
            patch.multiple(cursors, _execute_with_wrappers=execute, callproc=callproc),
            patch.object(connections, "commit", commit),
        ):
            yield

    def _check_statement(self, connection: Any, statement: Statement) -> None:
        """Report a SQL statement as a side effect if a rollback could not undo it.

        For a write inside a transaction, only remember the connection, in case it commits later.
        """
        if not self._boundary.is_watched or statement is Statement.HARMLESS:
            return
        if self._is_disposable(connection):
            return
        if statement is Statement.WRITE and connection.in_atomic_block:
            self._written.add(connection)
        else:
            self._boundary.report_effect(NOT_ROLLED_BACK)

    def _check_commit(self, connection: Any) -> None:
        """Report a commit as a side effect if the test has written on this connection.

        Outside the rehearsal, the writes may come from repeated calls, so roll them back first.
        """
        if not self._boundary.is_watched or connection not in self._written:
            return
        if not self._boundary.is_rehearsal:
            connection.rollback()  # With some drivers, the return to autocommit would commit the writes.
        self._boundary.report_effect(NOT_ROLLED_BACK)

    def _is_disposable(self, connection: Any) -> bool:
        """Return whether the database is flushed after the test, or is a temporary one of SQLite."""
        if self._is_flushed:
            return True
        name = str(connection.settings_dict["NAME"])
        return connection.vendor == "sqlite" and is_temporary_sqlite(name, self._boundary)
