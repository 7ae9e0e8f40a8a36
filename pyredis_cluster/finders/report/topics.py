"""Tells which functions a search has checked for each of its topics: races, crashes and connection faults."""

from __future__ import annotations

from typing import Final, NamedTuple

from pyredis_cluster.finders.faults import Fault, Trait, kinds_with
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.unchecked import checked_functions, functions_with_race_steps, split_pairs


class Topic(NamedTuple):
    """Kinds of faults that the report counts together.

    A function is checked if any of them was tried in it, but only partly if one of `main_kinds` was skipped,
    or if a fault was mistimed.
    """

    name: str
    main_kinds: tuple[str, ...]
    other_kinds: tuple[str, ...] = ()

    @property
    def kinds(self) -> set[str]:
        """All kinds of faults that belong to the topic."""
        return {*self.main_kinds, *self.other_kinds}


RACES: Final = Topic("races", (Fault.CONCURRENT_CALL.kind,))
TOPICS: Final = (
    RACES,
    Topic("crashes", (Fault.APP_CRASH.kind,)),
    Topic(
        "connection faults",
        (Fault.LOST_REQUEST.kind, Fault.LOST_REPLY.kind),
        (*kinds_with(Trait.CUTS), *kinds_with(Trait.UNANSWERED), *kinds_with(Trait.OF_NODES)),
    ),
)


class TopicCoverage(NamedTuple):
    """The functions of `counted_names`, divided into `checked`, `missed` and `nothing_to_try`."""

    checked: set[str]
    missed: set[str]
    nothing_to_try: set[str]
    partly_checked: set[str]
    """The checked functions in which a main kind of fault, or a race with another function, was skipped."""

    @classmethod
    def from_results(cls, results: Results, topic: Topic) -> TopicCoverage:
        """Divide the functions by what the search has done about one topic."""
        names = counted_names(results, topic)
        kinds = topic.kinds
        checked = names & checked_functions(results, kinds)
        skipped = [fault for fault in results.unchecked if fault.kind in kinds]
        missed = names - checked
        # A search that has stopped early does not record what it had left to try.
        if not (results.is_interrupted or results.errors):
            missed &= split_pairs(fault.function for fault in skipped)
        gaps = [fault for fault in skipped if fault.kind in topic.main_kinds or fault.is_mistimed]
        with_gap = split_pairs(fault.function for fault in gaps)
        return cls(checked, missed, names - checked - missed, partly_checked=checked & with_gap)


def counted_names(results: Results, topic: Topic) -> set[str]:
    """Return the application's functions that sent requests and, for races, the callers that might race.

    If none is known, return the names that stand in for them: tests, or request shapes such as `GET cart:*`.
    """
    if not results.functions:
        return split_pairs(name for name, *_ in (*results.checked, *results.skipped))
    if topic is RACES:
        return results.functions | functions_with_race_steps(results)
    return results.functions
