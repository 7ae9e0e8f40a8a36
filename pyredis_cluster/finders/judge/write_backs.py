"""Recognizes a call that reads a record, changes a part of it, and writes all of it back.

Two equal calls of that kind end as in a serial order, but a change of any other field would be lost. Two
things show this:

1. In an overlap, the call overwrites the record after an outdated read. So no WATCH or lock protects it.
2. In a *probe*, the call runs on a record in which one of the other fields has a new value, and writes that
   value. So it copies the field from its read, unlike a call that replaces the record with its own data.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.judge.races import Pattern, Race, races_with_itself, writes_after_stale_reads
from pyredis_cluster.finders.judge.records import Field, Scalar, build_edit, read_fields
from pyredis_cluster.finders.record.runs import Call, PairEvidence, SentRequest, Words, filter_changes

_HASH_SETS: Final = frozenset({"hset", "hmset"})
_STRING_SETS: Final = frozenset({"set", "setex", "psetex", "getset"})
_MAX_PROBES: Final = 3
"""A call may refuse an edited record, for example if the field names its owner. Then another is tried."""
_TIME_NAME: Final = re.compile(r"heartbeat|timestamp|last_?seen|_at$", re.IGNORECASE)
_TIME_VALUE: Final = re.compile(r"\d\d:\d\d:\d\d|^[1-4]\d{9}(\d{3}){0,3}(\.\d+)?$")
"""Matches a time of day, or a Unix time since 2001 in seconds, milliseconds, microseconds or nanoseconds."""
_FRACTION: Final = re.compile(r"\d+\.\d+")


@dataclass(frozen=True)
class Rewrite:
    """A paused call's `write`, which has replaced a record after an outdated `read` of it."""

    paused: PausedCall
    read: SentRequest
    write: SentRequest

    @property
    def key(self) -> bytes:
        """The key of the record."""
        return self.write.keys[0]

    @property
    def race(self) -> Race:
        """The overlap, for the report."""
        return Race(Pattern.WRITE_BACK, self.read, self.write, [self.key], self.paused.overlap)

    @cached_property
    def _old(self) -> dict[Field, Scalar]:
        return read_fields(self.paused.when_first[0].before.get(self.key))

    @cached_property
    def _new_samples(self) -> list[dict[Field, Scalar]]:
        """The record after the call, in each run in which the call came first."""
        return [read_fields(call.after.get(self.key)) for call in self.paused.when_first]

    @cached_property
    def changed_fields(self) -> list[Field]:
        """The fields that the call sets, adds or removes, except for times such as a heartbeat."""
        old = self._old
        new = self._new_samples[0]
        changed = [field for field in new if field not in old or old[field] != new[field]]
        removed = [field for field in old if field not in new]
        return [field for field in changed if not self._is_time(field)] + removed

    @property
    def is_field_chosen_by_caller(self) -> bool:
        """Whether an argument names a changed field. The same function can then change the other fields."""
        arguments = self.paused.overlap.string_arguments
        return any(arguments.intersection(field.names) for field in self.changed_fields)

    def probe_edits(self) -> list[Words]:
        """Return a few requests that each change one field which the call writes with its old value.

        An id or a time is left out, because even a call that replaces a record may keep it.
        """
        call = self.paused.when_first[0]
        kept = [
            field
            for field, value in self._written_fields(call).items()
            if value is not None and self._old.get(field) == value
        ]
        fields = [field for field in kept if field.names[-1] != "id" and not self._is_time(field)]
        fields.sort(key=lambda field: isinstance(self._old[field], str))  # An edited text is often invalid.
        state = call.before.get(self.key)
        return [
            build_edit(self.key, state, field, _other_value(self._old[field]))
            for field in fields[:_MAX_PROBES]
        ]

    def copied_field(self, probe: Call) -> Field | None:
        """Return the field that was edited for a probe, if the call has written its edited value."""
        written = self._written_fields(probe)
        for field, value in read_fields(probe.before.get(self.key)).items():
            if value != self._old.get(field) and field in written and written[field] == value:
                return field
        return None

    def _written_fields(self, call: Call) -> dict[Field, Scalar]:
        """Return the record's fields that a repetition of the call has sent, with their final values."""
        hash_fields: set[bytes | None] = set()
        for sent in filter_changes(call.requests):
            if sent.command in _HASH_SETS and self.key in sent.keys:
                hash_fields.update(sent.arguments[1::2])
            elif sent.command in _STRING_SETS and self.key in sent.keys:
                hash_fields.add(None)
        fields = read_fields(call.after.get(self.key))
        return {field: value for field, value in fields.items() if field.hash_field in hash_fields}

    def _is_time(self, field: Field) -> bool:
        """Return whether a field holds a time, to judge by its name or its new values."""
        texts = {str(sample.get(field)) for sample in self._new_samples}
        if _TIME_NAME.search(str(field.names[-1])) or all(map(_TIME_VALUE.search, texts)):
            return True
        return len(texts) > 1 and all(map(_FRACTION.fullmatch, texts))  # A monotonic clock has no epoch.


def find_rewrite(overlap: PairEvidence, caches: Caches) -> Rewrite | None:
    """Return the unprotected update of a record in an overlap that ends as in a serial order, or None.

    Only a probe can tell whether it copies the other fields. A cache does not count, and neither does a
    record in which only times change.
    """
    paused = PausedCall(overlap, overlap.runs[0], caches)
    if not paused.after_pause:
        return None
    for read, write in writes_after_stale_reads(paused):
        if write.command not in _STRING_SETS | _HASH_SETS or not filter_changes([write]):
            continue
        rewrite = Rewrite(paused, read, write)
        if rewrite.key not in read.keys or caches.has_cache_name(rewrite.key):
            continue
        if rewrite.changed_fields and races_with_itself(paused, read, write) and paused.outcome.is_serial():
            return rewrite
    return None


def _other_value(value: Scalar) -> Scalar:
    """Return a slightly different value of the same kind."""
    if isinstance(value, bool):
        return not value
    if isinstance(value, int | float):
        return value + 1
    text = str(value)
    if text[-1:].isdigit():  # This keeps a number or a UUID valid.
        return text[:-1] + ("0" if text[-1] == "1" else "1")
    return text + "x"
