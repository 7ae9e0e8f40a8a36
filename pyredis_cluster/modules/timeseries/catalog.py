"""Finds series by their labels, and follows series that get another key."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from pyredis_cluster.keyspace.database import Database
from pyredis_cluster.modules.timeseries.series import Labels, Series


class Filter(NamedTuple):
    """The condition that a series has, or lacks, a label with one of `values`. None stands for any value."""

    name: bytes
    values: frozenset[bytes] | None
    is_wanted: bool

    @property
    def is_matcher(self) -> bool:
        """Whether the filter names all labels of which a series must have one."""
        return self.is_wanted and self.values is not None

    def accepts(self, labels: Labels) -> bool:
        """Whether a series with these labels meets the condition."""
        values = self.values
        return self.is_wanted == any(n == self.name and (values is None or v in values) for n, v in labels)


class _Index:
    """The labels of the series in one database."""

    def __init__(self) -> None:
        self.labels: dict[bytes, Labels] = {}
        self._keys: dict[tuple[bytes, bytes], set[bytes]] = {}

    def relabel(self, key: bytes, labels: Labels) -> None:
        for label in set(self.labels.pop(key, ())):
            self._keys[label].remove(key)
            if not self._keys[label]:
                del self._keys[label]
        for label in labels:
            self.labels[key] = labels
            self._keys.setdefault(label, set()).add(key)

    def find(self, filters: Sequence[Filter]) -> list[bytes]:
        if not filters:
            return list(self.labels)
        choices = [
            [self._keys.get((each.name, value), set()) for value in each.values or ()]
            for each in filters
            if each.is_matcher
        ]
        fewest = min(choices, key=lambda sets: sum(map(len, sets)))
        return [
            key for key in set().union(*fewest) if all(each.accepts(self.labels[key]) for each in filters)
        ]


class Catalog:
    """The series of one server."""

    def __init__(self) -> None:
        self._indexes: defaultdict[int, _Index] = defaultdict(_Index)
        self.moves: dict[str, int] = {}
        """For each node, how often it had taken part in MIGRATE when it last answered a query."""

    def find(self, db: Database, filters: Sequence[Filter]) -> list[bytes]:
        """The keys of the series that meet all filters, one of which is a matcher. Some may have expired.

        Without filters, the keys of all series that have labels.
        """
        return self._indexes[db.index].find(filters)

    def key_changed(self, db: Database, key: bytes) -> None:
        """Follow a change of any key."""
        value, index = db.values.get(key), self._indexes[db.index]
        labels: Labels = ()
        if type(value) is Series:
            labels = value.labels
            if value.key != key:
                _rename(db, value, key)
        if index.labels.get(key, ()) is not labels:
            index.relabel(key, labels)

    def rebuild(self, db: Database) -> None:
        """Follow a change of all keys."""
        self._indexes.pop(db.index, None)
        for key in db.values:
            self.key_changed(db, key)


def _rename(db: Database, series: Series, key: bytes) -> None:
    """During RENAME the series has both keys, and keeps its rules. A copy has none."""
    old, series.key = series.key, key
    if db.values.get(old) is not series:
        series.source, series.rules = None, []
    for rule in series.rules:
        if isinstance(destination := db.write_any(rule.destination), Series) and destination.source == old:
            destination.source = key
    if series.source is not None and isinstance(source := db.write_any(series.source), Series):
        source.rules = [rule for rule in source.rules if rule.destination != key]
        for rule in source.rules:
            if rule.destination == old:
                rule.destination = key
