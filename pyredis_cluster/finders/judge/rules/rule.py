"""The declaration of a rule."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.project import Place
from pyredis_cluster.finders.record.failures import (
    Failure,
)


class Level(Enum):
    """What the match of a rule means."""

    ERROR = "error"
    """A defect in the project's code. It fails the run."""
    WARNING = "warning"
    """A risk that comes with the client or its settings."""
    DISMISSED = "dismissed"
    """A test failure that is the expected result of the fault. It is only counted."""


class Match(NamedTuple):
    """The details of a match. `place` is the code to blame, by default the call site that met the fault.

    Errors of one rule with the same `cause` are one finding; by default, those in the same function.
    """

    template: str = ""
    facts: tuple[object, ...] = ()
    """The keys, requests and other records that the report puts into `template`."""
    place: Place | None = None
    cause: str = ""
    advice: str = ""
    failure: Failure | None = None
    """The failure to show, if that is not the run's own."""
    is_proven: bool = True
    """False if the code may be meant to behave so. An error is then only a warning."""


Check = Callable[[Evidence], Match | bool]


@dataclass(frozen=True, slots=True)
class Rule:
    """A pure function of two runs. `outcome` is the field of the JSON report, if the rule determines it."""

    name: str
    level: Level
    title: str
    advice: str
    outcome: str
    description: str
    check: Check
    shows_in_test: bool
    """Whether the failure of the test is the bug, so that a replay needs no search."""

    def match(self, evidence: Evidence) -> Match | None:
        """Apply the rule."""
        result = self.check(evidence)
        return Match() if result is True else result or None


def rule(
    level: Level, title: str, advice: str = "", outcome: str = "", *, shows_in_test: bool = True
) -> Callable[[Check], Rule]:
    """A decorator that makes a rule of a function. The manual shows its name and its docstring."""
    return lambda check: Rule(
        check.__name__, level, title, advice, outcome, inspect.getdoc(check) or "", check, shows_in_test
    )
