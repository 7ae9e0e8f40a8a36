"""Classifies SQL statements and databases, for the watches of Django and SQLAlchemy."""

from __future__ import annotations

import re
from enum import Enum, auto
from typing import Final

from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.points import Obstacle

NOT_ROLLED_BACK: Final = Obstacle(
    "SQL writes may remain after the test",
    "Write in a transaction that the test rolls back, or use try_interleavings.",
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


def is_temporary_sqlite(name: str, policy: SideEffectPolicy) -> bool:
    """Return whether the SQLite database with this name is in memory, or in a temporary file."""
    return not name or ":memory:" in name or "mode=memory" in name or policy.is_temporary(name)
