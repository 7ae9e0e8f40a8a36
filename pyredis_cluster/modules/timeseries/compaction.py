"""Keeps the destinations of compaction rules up to date with their source.

A rule holds only while its source and its destination name each other. So nothing needs to be done when one
of them is deleted, expires or is overwritten.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from pyredis_cluster.config.events import NOTIFY_MODULE
from pyredis_cluster.keyspace.database import Database
from pyredis_cluster.modules.timeseries.aggregators import Aggregator, TimeWeighted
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
    if rule is None or rule.start is None:
        return None
    source = db.peek(destination.source or b"")
    assert isinstance(source, Series)
    if _is_empty(source, rule, source.last):
        return None
    return rule.start, rule.state.result()


def _is_empty(source: Series, rule: Rule, last: Sample | None) -> bool:
    """Whether the aggregator has skipped all samples of the open bucket, which ends with `last`."""
    if last is None or rule.state.accepts(last[1]) or not rule.state.is_blank():
        return False
    start, end = rule.buckets.around(last[0])
    return not any(rule.state.accepts(value) for _, value in source.between(start, end - 1))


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
            if not math.isnan(sample[1]):
                rule.state.end(sample)
            if not _is_empty(source, rule, before):
                if rule.start >= destination.retained_from:
                    _store(destination, rule.start, rule.state)
                db.changed(rule.destination, NOTIFY_MODULE, b"ts.add:dest")
            previous = rule.state.last if isinstance(rule.state, TimeWeighted) else None
            if before is not None and not math.isnan(before[1]):
                previous = before
            rule.start, rule.state = start, rule.buckets.aggregator()
            rule.state.begin(start, end, previous)
        if rule.state.accepts(sample[1]):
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
            rule.state = _aggregated(source, rule, open_start) or _begun(source, rule, open_start)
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


def _begun(source: Series, rule: Rule, time: int) -> Aggregator:
    """The state of the bucket that has `time`, before its first sample."""
    start, end = rule.buckets.around(time)
    state = rule.buckets.aggregator()
    if isinstance(state, TimeWeighted):
        state.begin(start, end, source.number_before(start))
    return state


def _aggregated(source: Series, rule: Rule, time: int) -> Aggregator | None:
    """The state of the bucket that has `time`; None if it is empty."""
    start, end = rule.buckets.around(time)
    samples = [sample for sample in source.between(start, end - 1) if rule.state.accepts(sample[1])]
    if not samples:
        return None
    state = _begun(source, rule, time)
    for sample in samples:
        state.add(*sample)
    if isinstance(state, TimeWeighted) and (after := source.number_after(end - 1)):
        state.end(after)
    return state


def _store(destination: Series, time: int, state: Aggregator) -> None:
    last = destination.last
    if last is None or time > last[0]:
        destination.append(time, state.result())
    else:
        destination.insert(time, state.result(), b"last")
