"""Recognizes SQL drivers, and classifies SQL statements.

We cannot see the statements that are passed directly to a driver, so any such use counts as a side effect.
Django and SQLAlchemy have hooks through which we check each statement.
"""

from __future__ import annotations

import re
import sys
from enum import Enum, auto
from typing import Any, Final

from pyredis_cluster.finders.guard.policy import SideEffectPolicy, is_called_by
from pyredis_cluster.finders.points import Obstacle

ORMS: Final = ("django.db.backends", "sqlalchemy")
"""The packages whose use of a driver is watched statement by statement."""
DRIVER_METHODS: Final = frozenset(
    {"execute", "executemany", "executescript", "callproc", "commit", "copy", "copy_from", "copy_expert"}
    | {"backup", "blobopen"}
)
NOT_ROLLED_BACK: Final = Obstacle(
    "their SQL writes may outlast the test",
    "Let all threads use one connection that the test rolls back, or check them with try_interleavings.",
)
_DIRECT_DRIVER_USE: Final = Obstacle(
    "their tests use a SQL driver without Django or SQLAlchemy",
    "Let the test use SQLite in memory or in tmp_path, or check them with try_interleavings.",
)
_FIRST_WORD: Final = re.compile(r"(?:[\s(]|/\*.*?\*/|--[^\n]*\n)*+(\w*)", re.DOTALL)
"""Captures the first word after any white space, opening parentheses and comments."""
_SECOND_STATEMENT: Final = re.compile(r";\s*\w")
_HIDDEN_WRITE: Final = re.compile(r"\b(INTO|UPDATE|DELETE|FOR SHARE)\b", re.IGNORECASE)
"""Finds the words with which a SELECT or WITH statement writes or locks rows."""


class Statement(Enum):
    """The kind of a SQL statement, according to whether a rollback can undo it."""

    HARMLESS = auto()
    WRITE = auto()
    """It changes or locks rows, which a rollback undoes."""
    OTHER = auto()
    """It may end the transaction. COMMIT does so, and in some databases so does any schema change."""

    @classmethod
    def classify(cls, text: str) -> Statement:
        """Return whether a SQL statement is harmless, a write that a rollback undoes, or something else."""
        verb = first_keyword(text)
        if _SECOND_STATEMENT.search(text):
            return cls.OTHER
        if verb in ("SELECT", "WITH"):
            return cls.WRITE if _HIDDEN_WRITE.search(text) else cls.HARMLESS
        if verb in ("INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE"):
            return cls.WRITE
        if verb in ("BEGIN", "SAVEPOINT", "RELEASE", "ROLLBACK", "SET", "SHOW", "PRAGMA"):
            return cls.HARMLESS
        return cls.OTHER


def first_keyword(statement: str) -> str:
    """Return the first word of a statement, in upper case."""
    match = _FIRST_WORD.match(statement)
    return match[1].upper() if match else ""


def is_driver(package: str) -> bool:
    """Return whether a package is a SQL driver. PEP 249 requires each to have `paramstyle`."""
    return "paramstyle" in getattr(sys.modules.get(package), "__dict__", ())


def is_driver_class(cls: type) -> bool:
    """Return whether a class, or one of its bases, belongs to a SQL driver."""
    for base in type.mro(cls):
        package, _, _ = str(getattr(base, "__module__", "")).partition(".")
        if is_driver(package):
            return True
    return False


def is_temporary_sqlite(name: str, policy: SideEffectPolicy) -> bool:
    """Return whether the SQLite database with this name is in memory, or in a temporary file."""
    return not name or ":memory:" in name or "mode=memory" in name or policy.is_temporary(name)


def check_driver_call(receiver: object, policy: SideEffectPolicy) -> None:
    """Report the direct use of a SQL driver, such as `cursor.execute`, as a side effect.

    `receiver` is the connection or cursor, or None if it is unknown. Django, SQLAlchemy and coverage.py may
    use a driver, and any code may use a temporary SQLite database.
    """
    if is_called_by(*ORMS, "coverage") or _uses_temporary_sqlite(receiver, policy):
        return
    policy.report_effect(_DIRECT_DRIVER_USE)


def _uses_temporary_sqlite(receiver: Any, policy: SideEffectPolicy) -> bool:
    """Return whether this is a connection or cursor of sqlite3 whose databases are all temporary."""
    sqlite3 = sys.modules.get("sqlite3")
    if sqlite3 is None or not isinstance(receiver, (sqlite3.Connection, sqlite3.Cursor)):
        return False
    try:
        cursor = sqlite3.Cursor(getattr(receiver, "connection", receiver))
        databases = cursor.execute("PRAGMA database_list").fetchall()
    except sqlite3.Error as error:
        return isinstance(error, sqlite3.ProgrammingError)  # It is unusable, so the call will fail, too.
    return all(is_temporary_sqlite(str(file), policy) for _, _, file in databases)
