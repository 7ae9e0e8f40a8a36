"""Keeps the destinations of compaction rules up to date with their source.

A rule holds only while its source and its destination name each other. So nothing needs to be done when one
of them is deleted, expires or is overwritten.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.config.events import NOTIFY_MODULE
from pyredis_cluster.keyspace.database import Database
from pyredis_cluster.modules.timeseries.aggregators import Aggregator
from pyredis_cluster.modules.timeseries.chunks import Sample
from pyredis_cluster.modules.timeseries.series import Rule, Series


def rules_of(db: Database, source: Series) -> list[Rule]:
    """The rules of `source` that still hold."""
    return [
        rule
        for rule in source.rules
        if isinstance(destination := db.peek(rule.destination), Series) and destination.source == source.key
    ]


def rule_into(db: Database, destination: Series) -> Rule | None:
    """The rule that fills `destination`, if one holds."""
    source = None if destination.source is None else db.peek(destination.source)
    rules = source.rules if isinstance(source, Series) else []
    return next((rule for rule in rules if rule.destination == destination.key), None)


def open_bucket(db: Database, destination: Series) -> Sample | None:
    """The sample that `destination` would get if the open bucket of its rule were closed now."""
    rule = rule_into(db, destination)
    return None if rule is None or rule.start is None else (rule.start, rule.state.result())


def destinations(db: Database, source: Series) -> Iterator[tuple[Rule, Series]]:
    """Drop the rules that no longer hold. Yield the others with their destinations, ready for a change."""
    source.rules = rules_of(db, source)
    for rule in source.rules:
        if (destination := db.write(rule.destination, Series)) is not None:
            yield rule, destination


def appended(db: Database, source: Series, before: Sample | None, sample: Sample) -> None:
    """Follow a new last sample of the source. `before` was the last one until now."""
    for rule, destination in destinations(db, source):
        start, end = rule.buckets.around(sample[0])
        if rule.start is None:
            rule.start = start
            rule.state.begin(start, end, None)
        elif start > rule.start:
            rule.state.end(sample)
            if rule.start >= destination.retained_from:
                _store(destination, rule.start, rule.state)
            db.changed(rule.destination, NOTIFY_MODULE, b"ts.add:dest")
            rule.start, rule.state = start, rule.buckets.aggregator()
            rule.state.begin(start, end, before)
        rule.state.add(*sample)


def rewritten(db: Database, source: Series, start: int, end: int) -> None:
    """Follow an insertion, a change or a deletion of samples from time `start` to `end`."""
    last = source.last
    for rule, destination in destinations(db, source):
        open_start = rule.buckets.around(last[0])[0] if last else 0
        first, final = rule.buckets.around(start)[0], rule.buckets.around(end)[0]
        if rule.start is not None and (last is None or open_start < rule.start):
            # The open bucket has lost all its samples, so an earlier one opens again.
            destination.delete(open_start, rule.start)
            rule.start = open_start if last else None
        if final >= open_start:
            rule.state = _aggregated(source, rule, open_start) or rule.buckets.aggregator()
        if first < open_start:
            destination.delete(first + 1, min(final, open_start) - 1)
            for bucket in sorted({each for each in (first, final) if each < open_start}):
                _renew(source, rule, destination, bucket)
        db.changed(rule.destination, 0, b"")


def _renew(source: Series, rule: Rule, destination: Series, start: int) -> None:
    if state := _aggregated(source, rule, start):
        _store(destination, start, state)
    else:
        destination.delete(start, start)


def _aggregated(source: Series, rule: Rule, time: int) -> Aggregator | None:
    """The state of the bucket that has `time`; None if it is empty."""
    start, end = rule.buckets.around(time)
    if not (samples := list(source.between(start, end - 1))):
        return None
    state = rule.buckets.aggregator()
    state.begin(start, end, source.before(start))
    for sample in samples:
        state.add(*sample)
    if after := source.after(end - 1):
        state.end(after)
    return state


def _store(destination: Series, time: int, state: Aggregator) -> None:
    last = destination.last
    if last is None or time > last[0]:
        destination.append(time, state.result())
    else:
        destination.insert(time, state.result(), b"last")
