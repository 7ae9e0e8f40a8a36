"""The rules for two requests that should have been one atomic operation."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.finders.command_sets import LIST_POPS, PUSHES
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lost_data import CrashAnalysis
from pyredis_cluster.finders.judge.race_advice import choose_race_advice
from pyredis_cluster.finders.judge.races import find_race
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.judge.write_backs import find_rewrite


@rule(
    Level.ERROR,
    "race condition",
    advice="Use one atomic command, WATCH with MULTI, or a script.",
    outcome="wrong_result",
)
def race_condition(evidence: Evidence) -> Iterator[Match]:
    """Two overlapping calls produce a result that is impossible when they run one after the other.

    It is a warning if no write is lost and nothing is handed out twice, or if both calls change attributes of
    one object, which may not be meant for concurrent use. So is a race between different operations, unless
    one of them crashes, answers wrongly, undoes the other's write or relies on WATCH.
    """
    for overlap in evidence.run.overlaps:
        if race := find_race(overlap, evidence.caches):
            is_proven = race.is_harmful and not overlap.shares_state
            match = Match("{}", (race,), advice=choose_race_advice(race), is_proven=is_proven)
            yield match.blame_requests(race.first, race.second)


@rule(
    Level.ERROR,
    "a whole record is written back",
    advice=(
        "Keep the fields in a hash, and write only those that change. Or WATCH the key before you read it"
        " and write with MULTI, or do both in a script."
    ),
    outcome="wrong_result",
    yields_to="race_condition",
)
def record_written_back(evidence: Evidence) -> Iterator[Match]:
    """A call reads JSON or a hash, changes a field, and writes the other fields back, without protection.

    That undoes any change of those fields in between. It is an error if an argument of the call names the
    changed field, because two calls of this function can then lose an update. Otherwise, it is a warning:
    the other fields may never change. Caches, and records in which only a time changes, do not count.
    """
    for overlap in evidence.run.overlaps:
        if overlap.probe is None:
            continue
        rewrite = find_rewrite(overlap, evidence.caches)
        if rewrite is None or (copied := rewrite.copied_field(overlap.probe)) is None:
            continue
        match = Match(
            "{0}\nA changes `{1}`, but also writes back `{2}` as it has read it."
            "\nIf B had changed `{2}`, that change would be lost.",
            (rewrite.race, rewrite.changed_fields[0], copied),
            is_proven=rewrite.is_field_chosen_by_caller and not overlap.shares_state,
        )
        yield match.blame_requests(rewrite.read, rewrite.write)


@rule(
    Level.ERROR, "a crash loses data", advice="Do both writes in one MULTI or script.", outcome="wrong_result"
)
def lost_data(evidence: Evidence) -> Iterator[Match]:
    """A call removes data with one request, and stores it with a later one. Caches do not count."""
    if evidence.fault is not Fault.APP_CRASH:
        return
    for remover, storer, key, element in CrashAnalysis(evidence).losses():
        subject = "{1}" if element is None else "{0} of {1}"
        is_move = remover.command in LIST_POPS and storer.command in PUSHES
        match = Match(
            subject + " is lost: {2} has run, but {3} has not",
            (element, key, remover, storer),
            advice="Move the element with LMOVE." if is_move else "",
            is_proven=evidence.knows_calls,
        )
        yield match.blame_requests(remover, storer)
