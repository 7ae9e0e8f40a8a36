"""Copy-on-write views of a keyspace: a key is copied only when it is about to change."""

from __future__ import annotations

import weakref
from collections.abc import Iterable, Iterator
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from pyredis_cluster.keyspace.database import Database
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.persistence.rdb.dump import dump_payload

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.keyspace import Keyspace
    from pyredis_cluster.keyspace.types.timed_hash import TimedHash

_LARGE_BYTES: Final = 10_000


class Copy(NamedTuple):
    """A copy of a key. `content` is a string itself, a hash with expiring fields, or else a DUMP payload."""

    content: bytes | TimedHash
    is_string: bool
    expires_ms: int | None

    @property
    def is_timed(self) -> bool:
        """Whether the key or its fields expire."""
        return self.expires_ms is not None or not isinstance(self.content, bytes)

    def request(self, key: bytes, delay_ms: int) -> list[bytes]:
        """The request that writes the copy to `key`, with all expiry times `delay_ms` later."""
        content = self.content
        if not isinstance(content, bytes):
            content = dump_payload(content.shifted(delay_ms), compress=False)
        when_ms = 0 if self.expires_ms is None else min(self.expires_ms + delay_ms, 2**63 - 1)
        if self.is_string:
            return [b"SET", key, content, *((b"PXAT", b"%d" % when_ms) if when_ms else ())]
        return [b"RESTORE", key, b"%d" % when_ms, content, b"REPLACE", b"ABSTTL"]


Location = tuple[int, bytes]
"""The number of a database, and a key."""
Copies = dict[Location, Copy | None]
"""None stands for a missing key."""


def copy_of(db: Database, key: bytes) -> Copy | None:
    """Copy a key, even if it has expired. O(1) for most strings, else O(size)."""
    if (value := db.values.get(key)) is None:
        return None
    expires_ms = db.expires.get(key)
    if type(value) is String:
        return Copy(bytes(value.data), True, expires_ms)
    if value.has_field_times and (timed := cast("TimedHash", value)).is_live:
        return Copy(timed.copy(), False, expires_ms)
    return Copy(dump_payload(value, compress=False), False, expires_ms)


class View:
    """A keyspace as it was when the view was created, in O(1). Any thread may drop a view."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._log = cast("UndoLog | None", keyspace.undo_log) or UndoLog(keyspace)
        self._hidden = keyspace.hidden
        self._log.begin(self)

    @property
    def keyspace(self) -> Keyspace:
        """The keyspace that has the unchanged keys. Its server may have ended."""
        return self._log.keyspace

    def changed(self) -> set[Location]:
        """The keys that may have changed. O(keys written since)."""
        due = {(db.index, key) for db in self.keyspace.databases if db.values for key in db.due_keys()}
        return due.union(self._log.since(self))

    def existing(self, locations: Iterable[Location]) -> Iterator[tuple[Location, Copy]]:
        """Those of the keys that existed, as they were."""
        originals, databases = self._log.since(self), self.keyspace.databases
        for location in locations:
            number, key = location
            copy = originals[location] if location in originals else copy_of(databases[number], key)
            if copy is not None and not (self._hidden and self._hidden.hides(key)):
                yield location, copy


class UndoLog:
    """For each view of a keyspace, the originals of the keys that were written before the next view began.

    The log detaches itself at the first write after its last view was dropped.
    """

    def __init__(self, keyspace: Keyspace) -> None:
        self._layers: list[tuple[weakref.ref[View], Copies]] = []
        self._dropped: list[weakref.ref[View]] = []
        self.attach(keyspace)

    def attach(self, keyspace: Keyspace) -> None:
        """Follow the writes to a keyspace. Changing the class of its databases keeps all others fast."""
        self.keyspace = keyspace
        self._plain_class = type(keyspace.databases[0])
        self._switch(self, _logging_class(self._plain_class))  # type: ignore[arg-type]

    def detach(self) -> None:
        """Stop following the writes."""
        self._switch(None, self._plain_class)

    def _switch(self, log: UndoLog | None, database_class: type[Database]) -> None:
        self.keyspace.set_undo_log(log)
        for db in self.keyspace.databases:
            db.__class__ = database_class

    def begin(self, view: View) -> None:
        """Add the newest view."""
        self._layers.append((weakref.ref(view, self._dropped.append), {}))
        if self._dropped:
            self._merge_dropped()

    def since(self, view: View) -> Copies:
        """The originals of all keys that were written since `view` began."""
        originals: Copies = {}
        for owner, layer in reversed(self._layers):
            originals.update(layer)
            if owner() is view:
                break
        return originals

    def save(self, db: Database, key: bytes) -> None:
        """Copy a key that is about to change, unless the newest view has its original."""
        if self._dropped:
            self._merge_dropped()
        if not self._layers:
            self.detach()
        elif (db.index, key) not in (layer := self._layers[-1][1]):
            layer[db.index, key] = self._shared((db.index, key), copy_of(db, key))

    def _shared(self, location: Location, copy: Copy | None) -> Copy | None:
        """Keep a large value only once, even if many tests write it."""
        if copy is not None and isinstance(copy.content, bytes) and len(copy.content) >= _LARGE_BYTES:
            for _, layer in self._layers:
                if (earlier := layer.get(location)) and earlier.content == copy.content:
                    return copy._replace(content=earlier.content)
        return copy

    def _merge_dropped(self) -> None:
        self._dropped.clear()
        layers, self._layers = self._layers, []
        for owner, layer in layers:
            if owner() is not None:
                self._layers.append((owner, layer))
            elif self._layers:
                for location, copy in layer.items():
                    self._layers[-1][1].setdefault(location, copy)


def _log(db: Database, *keys: bytes) -> None:
    for key in keys:
        if (log := db.keyspace.undo_log) is not None:
            log.save(db, key)


@cache
def _logging_class(plain: type[Database]) -> type[Database]:
    """A subclass that logs the changes of the tables. `Keyspace.preserve` reports those within values."""

    def logging(name: str) -> object:
        method = getattr(plain, name)

        def change(db: Database, key: bytes, *arguments: object) -> object:
            _log(db, key)
            return method(db, key, *arguments)

        return change

    def renew(db: Database) -> int:
        _log(db, *db.values)
        return plain.renew(db)

    def swap_contents(db: Database, other: Database) -> None:
        for each in (db, other):
            _log(each, *db.values, *other.values)
        plain.swap_contents(db, other)

    names = ("add", "add_replacing", "put", "discard", "set_expire", "remove_expire")
    methods = {name: logging(name) for name in names} | {"renew": renew, "swap_contents": swap_contents}
    return type(f"Logging{plain.__name__}", (plain,), {"__slots__": (), **methods})
