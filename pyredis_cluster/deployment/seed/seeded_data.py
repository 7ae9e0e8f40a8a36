"""Gives one node its shard's part of the seed, and later undoes what a test has written."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Final, cast

from pyredis_cluster.deployment.data.snapshot import apply_unchecked
from pyredis_cluster.deployment.data.undo_log import Location, View
from pyredis_cluster.deployment.seed.content import Seed
from pyredis_cluster.deployment.seed.renewal import Renewal
from pyredis_cluster.deployment.seed.stream_times import has_consumers, with_later_times
from pyredis_cluster.keyspace.key_order import KeyOrder
from pyredis_cluster.protocol.numbers import INT64_MAX
from pyredis_cluster.server.storage.handover import move_contents

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.limits import EncodingLimits
    from pyredis_cluster.scripting.scripting import Scripting
    from pyredis_cluster.server.server import Server

_BATCH_BYTES: Final = 1 << 20
_BYTES_PER_REQUEST: Final = 200
"""Keeps a batch of small keys from blocking the server for long."""

Write = tuple[int, list[bytes]]
"""The number of a database, and a request for it."""


class SeededData:
    """The keys of `seed` have their full TTL at `now_ms`. Methods that write raise StateError.

    Only a primary writes, so that its replicas and its AOF get the data in the usual way. All nodes follow
    their changes, because a test may write to any of them after a failover.
    """

    def __init__(self, seed: Seed, now_ms: int, limits: EncodingLimits) -> None:
        self._seed = seed
        self._limits = limits
        self._stream_bytes = {
            location: len(copy.content) for location, copy in seed.keys.items() if has_consumers(copy, limits)
        }
        """The size of each stream with consumers."""
        self._renewal = Renewal(seed, now_ms, self._stream_bytes)
        self._unwritten = self._writes(seed.keys, now_ms)
        self._view: View | None = None
        self.also_changed: set[Location] = set()
        """Further keys that the next `restore` of a primary writes."""

    @cached_property
    def _ranks(self) -> dict[int, dict[bytes, int]]:
        """For each database, the place of each key in the order of the seed."""
        ranks: dict[int, dict[bytes, int]] = {0: {}}
        for number, key in self._seed.keys:
            of_database = ranks.setdefault(number, {})
            of_database[key] = len(of_database)
        return ranks

    def begin_filling(self, server: Server) -> None:
        """Give an empty primary everything but the keys."""
        self._restore_definitions(server)

    def fill(self, server: Server) -> int:
        """Write the next batch of keys to a primary. Returns their number, which is 0 at the end."""
        batch = []
        size = 0
        for number, request in self._unwritten:
            batch.append((number, request))
            size += _BYTES_PER_REQUEST + sum(map(len, request))
            if size >= _BATCH_BYTES:
                break
        _apply(server, batch)
        return len(batch)

    def finish_filling(self, server: Server) -> None:
        """Begin to note the changes of a server that has got all keys. Some may have expired already."""
        databases = server.state.keyspace.databases
        self.also_changed = {
            (number, key) for number, key in self._seed.keys if key not in databases[number].values
        }
        self._follow(server)

    def _follow(self, server: Server) -> None:
        self._view = View(server.state.keyspace)

    @property
    def is_following(self) -> bool:
        """Whether the changes since the last `restore` are known."""
        return self._view is not None

    def take_changes(self) -> set[Location]:
        """The keys that may differ from the seed. Further changes are not noted until `restore`."""
        changed = self._view.written() if self._view is not None else set(self._seed.keys)
        self._view = None
        return changed

    def is_intact(self, server: Server) -> bool:
        """Whether `restore` would write no key."""
        if self._view is None or self._view.written():
            return False
        return _is_replica(server) or not self._renewal.is_due(_now_ms(server))

    def take_over(self, server: Server) -> None:
        """Give a new, empty server the keys of its predecessor, with the test's changes. O(1)."""
        assert self._view is not None
        move_contents(self._view.keyspace, server)

    def restore(self, server: Server) -> None:
        """Return to the seed, on a replica only after it has caught up. O(size of the changed keys)."""
        if _is_replica(server):
            for number, key in self._strays(server):
                server.state.keyspace.databases[number].discard(key)
            self._follow(server)
        else:
            self._restore_primary(server)
        self.remove_traces(server)

    def remove_traces(self, server: Server) -> None:
        """Undo what replies would show of a server's past, although it has the data of the seed."""
        state = server.state
        state.update_time()
        for number, ranks in self._ranks.items():
            state.keyspace.databases[number].key_order = KeyOrder(ranks)
        state.modules.rewind(self._ranks[0])
        if state.scripting is not None:
            cast("Scripting", state.scripting).functions.forget_variables()

    def _restore_primary(self, server: Server) -> None:
        if self._view is not None and self._view.keyspace is not server.state.keyspace:
            self._view = None  # The server was restarted, and has loaded the user's files.
        changed = self.take_changes() | self.also_changed
        self.also_changed = set()
        if not self._restore_definitions(server):
            changed = set(self._seed.keys)
        now_ms = _now_ms(server)
        _apply(server, self._renewals(now_ms))
        awaited = _awaited_in(server) & changed & self._seed.keys.keys()
        _apply(server, self._writes(self._in_order(changed - awaited), now_ms))
        _apply(server, self._writes(self._strays(server), now_ms))
        self._follow(server)
        # A blocked worker takes elements from these at once, which the next reset must undo.
        _apply(server, self._writes(sorted(awaited), now_ms))

    def _in_order(self, locations: set[Location]) -> list[Location]:
        """Sort keys as in the seed, after those that it lacks. That spares a new index a second pass."""

        def place(location: Location) -> tuple[int, int, bytes]:
            number, key = location
            return number, self._ranks.get(number, {}).get(key, -1), key

        return sorted(locations, key=place)

    def _restore_definitions(self, server: Server) -> bool:
        """Restore functions, scripts and indexes. Returns False if that has cost all keys."""
        state, seed = server.state, self._seed
        requests = state.modules.clearing_requests()
        if list(state.function_libraries) != seed.functions:
            requests.append([b"FUNCTION", b"FLUSH"])
            requests += [[b"FUNCTION", b"LOAD", code] for code in seed.functions]
        requests += [[b"SCRIPT", b"LOAD", source] for source in seed.scripts]
        of_modules = state.modules.restoring_requests()
        keeps_keys = of_modules in ([], seed.of_modules)
        if not keeps_keys:
            requests.append([b"FLUSHDB", b"SYNC"])  # It drops all indexes. FLUSHALL would also save.
        if of_modules != seed.of_modules:
            requests += seed.of_modules
        _apply(server, [(0, request) for request in requests])
        return keeps_keys

    def _strays(self, server: Server) -> list[Location]:
        """The keys that the seed lacks. The view misses those that a file or a full sync has brought."""
        keyspace, seeded = server.state.keyspace, self._seed.keys
        if keyspace.key_count() <= len(seeded):
            return []
        return [
            (db.index, key) for db in keyspace.databases for key in db.values if (db.index, key) not in seeded
        ]

    def _writes(self, locations: Collection[Location], now_ms: int) -> Iterator[Write]:
        for number, key in locations:
            if (number, key) in self._seed.keys:
                yield number, self._request((number, key), now_ms - self._seed.time_ms)
            else:
                yield number, [b"DEL", key]

    def _request(self, location: Location, delay_ms: int) -> list[bytes]:
        copy = self._seed.keys[location]
        if delay_ms and location in self._stream_bytes:
            copy = with_later_times(copy, delay_ms, self._limits)
        return copy.request(location[1], delay_ms)

    def _renewals(self, now_ms: int) -> Iterator[Write]:
        delay_ms = now_ms - self._seed.time_ms
        for number, key in self._renewal.take_due(now_ms):
            copy = self._seed.keys[number, key]
            has_inner_times = not isinstance(copy.content, bytes) or (number, key) in self._stream_bytes
            if copy.expires_ms is None or has_inner_times:
                yield number, self._request((number, key), delay_ms)
            else:
                yield number, [b"PEXPIREAT", key, b"%d" % min(copy.expires_ms + delay_ms, INT64_MAX)]


def _apply(server: Server, writes: Iterable[Write]) -> None:
    """Run requests without keyspace events, which a subscriber would take for those of the next test."""
    requests = []
    selected = 0
    for number, request in writes:
        if number != selected:
            requests.append([b"SELECT", b"%d" % number])
            selected = number
        requests.append(request)
    if not requests:
        return
    notify_flags = server.state.notify_flags
    server.state.notify_flags = 0
    try:
        apply_unchecked(server, requests)
    finally:
        server.state.notify_flags = notify_flags


def _awaited_in(server: Server) -> set[Location]:
    blocked = [session.blocked for session in server.state.sessions.values() if session.blocked is not None]
    return {place for each in blocked for place in each.places}


def _is_replica(server: Server) -> bool:
    return server.replication_roles.primary is not None


def _now_ms(server: Server) -> int:
    server.state.update_time()
    return server.state.keyspace.now_ms
