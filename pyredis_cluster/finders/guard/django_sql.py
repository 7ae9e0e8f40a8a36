"""Notices when Django is about to write rows that would outlast the test."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.guard.sql import NOT_ROLLED_BACK, Statement, is_temporary_sqlite


class DjangoWatch:
    """Reports the SQL writes of Django that would remain in the database after the test.

    Writes that are never committed are allowed. With `is_flushed`, Django empties the database after the
    test, so all writes are allowed.
    """

    def __init__(self, policy: SideEffectPolicy, *, is_flushed: bool) -> None:
        self._policy = policy
        self._is_flushed = is_flushed
        self._written_connections: set[object] = set()
        """The connections on which the test has written."""

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Watch all of Django's database connections during the block."""
        if "django.db.backends.base.base" not in sys.modules:
            yield
            return
        connection_class = sys.modules["django.db.backends.base.base"].BaseDatabaseWrapper
        cursor_class = sys.modules["django.db.backends.utils"].CursorWrapper
        original_execute = cursor_class._execute_with_wrappers
        original_callproc = cursor_class.callproc
        original_commit = connection_class.commit

        def execute(cursor: Any, sql: object, *args: Any, **options: Any) -> Any:
            self._check_statement(cursor.db, Statement.classify(str(sql)))
            return original_execute(cursor, sql, *args, **options)

        def callproc(cursor: Any, *args: Any, **options: Any) -> Any:
            self._check_statement(cursor.db, Statement.OTHER)
            return original_callproc(cursor, *args, **options)

        def commit(connection: Any) -> None:
            self._check_commit(connection)
            original_commit(connection)

        with (
            patch.multiple(cursor_class, _execute_with_wrappers=execute, callproc=callproc),
            patch.object(connection_class, "commit", commit),
        ):
            yield

    def _check_statement(self, connection: Any, statement: Statement) -> None:
        """Report a SQL statement as a side effect if a rollback could not undo it.

        For a write inside a transaction, only remember the connection, in case it commits later.
        """
        if not self._policy.is_watched or statement is Statement.HARMLESS:
            return
        if self._is_disposable(connection):
            return
        if statement is Statement.WRITE and connection.in_atomic_block:
            self._written_connections.add(connection)
        else:
            self._policy.report_effect(NOT_ROLLED_BACK)

    def _check_commit(self, connection: Any) -> None:
        """Report a commit as a side effect if the test has written on this connection.

        In a run with repeated calls, the writes may come from those calls, so roll them back first.
        """
        if not self._policy.is_watched or connection not in self._written_connections:
            return
        if not self._policy.is_rehearsal:
            connection.rollback()  # With some drivers, the return to autocommit would commit the writes.
        self._policy.report_effect(NOT_ROLLED_BACK)

    def _is_disposable(self, connection: Any) -> bool:
        """Return whether writes do no harm: the database is flushed later, or is a temporary SQLite one."""
        if self._is_flushed:
            return True
        name = str(connection.settings_dict["NAME"])
        return connection.vendor == "sqlite" and is_temporary_sqlite(name, self._policy)
