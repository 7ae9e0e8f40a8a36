"""Recognizes SQL drivers, and checks their use.

We cannot see the statements that are passed directly to a driver, so any such use counts as a side effect.
Django and SQLAlchemy have hooks through which we check each statement.
"""

from __future__ import annotations

import inspect
import os
import sys
from typing import Any, Final

from pyredis_cluster.finders.guard.call_stack import calling_frames, is_called_by, is_in_module
from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.guard.sql import is_temporary_sqlite
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, package_of

DRIVER_METHODS: Final = frozenset(
    {"execute", "executemany", "executescript", "callproc", "commit", "copy", "copy_from", "copy_expert"}
    | {"backup", "blobopen", "execute_insert", "execute_fetchall"}
)
_OTHER_DRIVERS: Final = frozenset(
    {"aiomysql", "asyncmy", "asyncpg", "mysql", "_mysql_connector"}
    | {"psycopg_binary", "psycopg_c", "psycopg_pool"}
)
"""Drivers, and parts of drivers, that have no `paramstyle`."""
_ORMS: Final = ("django.db", "django.contrib.postgres", "django.contrib.gis.db", "sqlalchemy")
_CALLBACK_RUNNERS: Final = ("on_commit", "run_and_clear_commit_hooks")
"""The functions of Django that run the application's callbacks."""
DIRECT_DRIVER_USE: Final = Obstacle(
    "the tests use a SQL driver directly",
    "Let the test use SQLite in memory or in tmp_path, or use try_interleavings.",
)


def is_driver(package: str) -> bool:
    """Return whether a package is a SQL driver. PEP 249 requires each to have `paramstyle`."""
    return package in _OTHER_DRIVERS or "paramstyle" in getattr(sys.modules.get(package), "__dict__", ())


def is_driver_class(cls: type) -> bool:
    """Return whether a class, or one of its bases, belongs to a SQL driver."""
    for base in type.mro(cls):
        package, _, _ = str(getattr(base, "__module__", "")).partition(".")
        if is_driver(package):
            return True
    return False


def is_in_driver() -> bool:
    """Return whether the current code is a SQL driver, or a part of the stdlib that a driver has called."""
    frame = next(calling_frames(), None)
    return frame is not None and (is_driver(package_of(frame)) or is_in_module(frame, "sqlalchemy.dialects"))


def is_work_of_orm() -> bool:
    """Return whether the current code is an ORM, or a driver that an ORM has called for its own database.

    A callback, such as a signal's receiver or a function for `on_commit`, is not the ORM's work.
    """
    for frame in calling_frames():
        if not is_driver(package_of(frame)):
            return is_in_module(frame, *_ORMS) and frame.f_code.co_name not in _CALLBACK_RUNNERS
    return False


def may_hold_driver_objects() -> bool:
    """Return whether the current code is an ORM, or a library that wraps or extends an ORM's methods.

    Such a library, and Django's own test cases, can reach the driver's connection. That alone does no harm:
    `check_driver_call` still reports any statement that they run on it.
    """
    for frame in calling_frames():
        if PROJECT.file_of(frame).is_project_code or frame.f_code.co_name in _CALLBACK_RUNNERS:
            break
        if is_in_module(frame, *_ORMS, "django.test.testcases"):
            return True
    return False


def check_driver_call(receiver: object, policy: SideEffectPolicy, *, is_deferred: bool = False) -> None:
    """Report the direct use of a SQL driver, such as `cursor.execute`, as a side effect.

    `receiver` is the connection or cursor, or None if it is unknown. Django, SQLAlchemy and coverage.py may
    use their own databases, and any code may use a temporary SQLite database. `is_deferred` says that the
    call will come later, perhaps in another thread.
    """
    if is_work_of_orm() or is_called_by("coverage"):
        return
    if not is_deferred and _is_unusable_sqlite(receiver):
        return  # The call will fail.
    names = _find_sqlite3_databases(receiver) or _find_aiosqlite_databases(receiver)
    if not names or not all(is_temporary_sqlite(name, policy) for name in names):
        policy.report_effect(DIRECT_DRIVER_USE)


def _is_of_sqlite3(receiver: object) -> bool:
    sqlite3 = sys.modules.get("sqlite3")
    return sqlite3 is not None and isinstance(receiver, (sqlite3.Connection, sqlite3.Cursor))


def _is_unusable_sqlite(receiver: Any) -> bool:
    """Return whether this is a connection or cursor of sqlite3 that is closed, or bound to another thread."""
    if not _is_of_sqlite3(receiver):
        return False
    sqlite3 = sys.modules["sqlite3"]
    try:
        sqlite3.Connection.cursor(getattr(receiver, "connection", receiver))
    except sqlite3.ProgrammingError:
        return True
    return False


def _find_sqlite3_databases(receiver: Any) -> list[str]:
    """Return the databases behind a connection or cursor of sqlite3, or nothing if they are unknown."""
    if not _is_of_sqlite3(receiver):
        return []
    sqlite3 = sys.modules["sqlite3"]
    try:
        cursor = sqlite3.Cursor(getattr(receiver, "connection", receiver))
        return [str(file) for _, _, file in cursor.execute("PRAGMA database_list")]
    except sqlite3.Error:
        return []


def _find_aiosqlite_databases(receiver: Any) -> list[str]:
    """Return the database behind a connection or cursor of aiosqlite, or nothing if it is unknown.

    Only aiosqlite's own thread could ask SQLite, so this reads the argument of `aiosqlite.connect`.
    """
    aiosqlite = sys.modules.get("aiosqlite")
    if aiosqlite is None or not isinstance(receiver, (aiosqlite.Connection, aiosqlite.Cursor)):
        return []
    try:
        connection = receiver._conn if isinstance(receiver, aiosqlite.Cursor) else receiver
        return [os.fsdecode(inspect.getclosurevars(connection._connector).nonlocals["database"])]
    except (AttributeError, KeyError, TypeError):
        return []
