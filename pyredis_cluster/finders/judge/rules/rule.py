"""The declaration of a rule."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Any, NamedTuple

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.judge.blame import common_call_site, line_to_change
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.project import SourceLocation
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.runs import SentRequest


class Level(Enum):
    """The severity of a rule's match."""

    ERROR = "error"
    """A defect whose damage or mistake the rule can name. It fails the run."""
    WARNING = "warning"
    """A risk, or a failure that may or may not be a bug."""
    DISMISSED = "dismissed"
    """A test failure that is the expected result of the fault. It is only counted."""


class Match(NamedTuple):
    """What a rule has found in one run, with the details for the report.

    `location` is the code to blame; by default, it is the call site that met the fault. Matches of one rule
    are grouped into one finding if they have the same `cause` or, without one, are in the same function.
    """

    template: str = ""
    facts: tuple[object, ...] = ()
    """The keys, requests and other records that the report puts into `template`."""
    location: SourceLocation | None = None
    cause: str = ""
    advice: str = ""
    failure: Failure | None = None
    """The failure to show, if that is not the run's own."""
    call_site: SourceLocation | None = None
    """The project's line that leads to `location`, if that is in an installed package."""
    later_site: SourceLocation | None = None
    """The line of the second of two requests. An ignore comment applies there, too."""
    is_proven: bool = True
    """False if the code may be meant to behave so. An error is then only a warning."""

    def blame_requests(self, first: SentRequest, second: SentRequest) -> Match:
        """Return a copy of this match that points to the code which should have made both requests atomic."""
        location = line_to_change(first.caller, second.caller)
        cause = ""
        if location is None:
            cause = " ".join(map(shape_of, first.keys[:1]))
        return self._replace(
            location=location,
            cause=cause,
            call_site=common_call_site(first.caller, second.caller),
            later_site=common_call_site(second.caller, first.caller),
        )


class FollowUp(NamedTuple):
    """A rule's request for one more run of the test, to rule out a harmless cause of a failure.

    With `has_fault`, the fault is repeated in a milder form: scans return no duplicate, and listeners get
    time to reconnect. Otherwise, there is no fault, and the test is called twice with the same fixtures.
    """

    question: object
    """Identifies what the run is to find out. Requests with an equal value share one run in each test."""
    has_fault: bool


Check = Callable[[Evidence], Match | Iterator[Match] | bool | None]
"""The function of a rule. True stands for a match without details."""


@dataclass(frozen=True, slots=True)
class Rule:
    """A check that recognizes a problem in a run's records, with its texts for the report."""

    check: Check
    level: Level
    title: str
    advice: str = ""
    outcome: str = ""
    """The `outcome` in the JSON report, if the rule determines it."""
    shows_in_test: bool = True
    """Whether the failure of the test is the bug, so that a replay needs no search."""
    is_general: bool = False
    """Whether it concerns no particular line, so that its matches are listed together."""
    is_routine: bool = False
    """Whether most projects get this warning, and it is rarely a bug. The report gives it one line."""
    formerly: tuple[str, ...] = ()
    """The rules under which the baselines of earlier versions may list its findings."""
    alias: str = ""
    """The rule that an ignore comment may name instead, because an earlier version reported that."""
    suits_any_client: bool = False
    """Whether it can prove a bug even if the search cannot follow the client, as with GLIDE or `run`."""
    follow_up: Callable[[Evidence], FollowUp | None] | None = None
    """Says which further run the rule needs, if any. `check` then finds it in `Evidence.follow_up`."""

    @property
    def name(self) -> str:
        """The name in reports, baselines and comments."""
        return self.check.__name__

    @property
    def description(self) -> str:
        """The text for the manual."""
        return inspect.getdoc(self.check) or ""

    def matches(self, evidence: Evidence) -> list[Match]:
        """Apply the rule to a run, and return its matches.

        If the rule depends on tracing the Redis client, and that was not possible, the matches are marked as
        unproven, so that they are only warnings.
        """
        match self.check(evidence):
            case None | False:
                return []
            case True:
                matches = [Match()]
            case Match() as only_match:
                matches = [only_match]
            case several:
                matches = list(several)
        if self.suits_any_client or evidence.is_client_traced:
            return matches
        return [each._replace(is_proven=False) for each in matches]

    def level_of(self, match: Match) -> Level:
        """Return the level of one of this rule's matches."""
        if self.level is Level.ERROR and not match.is_proven:
            return Level.WARNING
        return self.level


def rule(level: Level, title: str, **fields: Any) -> Callable[[Check], Rule]:
    """Return a decorator that turns a function into a `Rule` with these fields."""
    return lambda check: Rule(check, level, title, **fields)
