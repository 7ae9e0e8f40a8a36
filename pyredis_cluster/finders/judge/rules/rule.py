"""The declaration of a rule."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Any, NamedTuple

from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.project import Place
from pyredis_cluster.finders.record.failures import Failure


class Level(Enum):
    """What the match of a rule means."""

    ERROR = "error"
    """A defect whose damage or mistake the rule can name. It fails the run."""
    WARNING = "warning"
    """A risk, or a failure that may or may not be a bug."""
    DISMISSED = "dismissed"
    """A test failure that is the expected result of the fault. It is only counted."""


class Match(NamedTuple):
    """The details of a match. `place` is the code to blame, by default the call site that met the fault.

    Matches of one rule with the same `cause` are one finding; by default, those in the same function.
    """

    template: str = ""
    facts: tuple[object, ...] = ()
    """The keys, requests and other records that the report puts into `template`."""
    place: Place | None = None
    cause: str = ""
    advice: str = ""
    failure: Failure | None = None
    """The failure to show, if that is not the run's own."""
    call_site: Place | None = None
    """The project's line that leads to `place`, if that is in an installed package."""
    later_site: Place | None = None
    """The line of the second of two requests. An ignore comment applies there, too."""
    is_proven: bool = True
    """False if the code may be meant to behave so. An error is then only a warning."""


Check = Callable[[Evidence], Match | bool | Iterator[Match]]


@dataclass(frozen=True, slots=True)
class Rule:
    """A pure function of records. `outcome` is the field of the JSON report, if the rule determines it."""

    check: Check
    level: Level
    title: str
    advice: str = ""
    outcome: str = ""
    shows_in_test: bool = True
    """Whether the failure of the test is the bug, so that a replay needs no search."""
    is_general: bool = False
    """Whether it concerns no particular line, so that its matches are listed together."""
    is_routine: bool = False
    """Whether most projects get this warning, and it is rarely a bug. The report gives it one line."""
    formerly: tuple[str, ...] = ()
    """The rules under which the baselines of earlier versions may list its findings."""

    @property
    def name(self) -> str:
        """The name in reports, baselines and comments."""
        return self.check.__name__

    @property
    def description(self) -> str:
        """The text for the manual."""
        return inspect.getdoc(self.check) or ""

    def matches(self, evidence: Evidence) -> list[Match]:
        """Apply the rule."""
        result = self.check(evidence)
        if isinstance(result, bool):
            return [Match()] * result
        return [result] if isinstance(result, Match) else list(result)


def rule(level: Level, *texts: Any, **options: Any) -> Callable[[Check], Rule]:
    """A decorator that makes a rule of a function. Its arguments are the other fields of `Rule`."""
    return lambda check: Rule(check, level, *texts, **options)
