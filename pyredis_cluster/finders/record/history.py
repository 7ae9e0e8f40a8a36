"""Relates a request of a run without a fault to the requests before and after it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property

from pyredis_cluster.finders.record.runs import SentRequest


class History:
    """Answers questions about the requests before and after a given request of a run.

    Go through the requests in order: ask about each, and then pass it to `advance`.
    """

    def __init__(self, requests: Sequence[SentRequest]) -> None:
        self._requests = requests
        self._last_writes: dict[bytes, SentRequest] = {}
        self._last_of_connection: dict[object, SentRequest] = {}
        self._by_keys: dict[tuple[bytes, ...], list[SentRequest]] = defaultdict(list)

    def advance(self, sent: SentRequest) -> None:
        """Add a request to the history, so that later queries see it as an earlier request."""
        self._last_of_connection[sent.connection] = sent
        self._by_keys[tuple(sent.keys)].append(sent)
        if sent.has_written:
            for key in sent.keys:
                self._last_writes[key] = sent

    def previous_on_connection(self, sent: SentRequest) -> SentRequest | None:
        """Return the request that the same connection has sent before this one."""
        return self._last_of_connection.get(sent.connection)

    def last_write_before(self, sent: SentRequest) -> SentRequest | None:
        """Return the latest earlier request that has written one of this request's keys."""
        writes = [self._last_writes[key] for key in sent.keys if key in self._last_writes]
        return max(writes, key=lambda write: write.number, default=None)

    def earlier_with_same_keys(self, sent: SentRequest) -> Iterator[SentRequest]:
        """Return the earlier requests with exactly the keys of this one, latest first."""
        return reversed(self._by_keys[tuple(sent.keys)])

    def has_later_conflict(self, sent: SentRequest) -> bool:
        """Return whether another connection later uses a key of this request, and one of the two writes."""
        return sent.number in self._numbers_with_conflict

    @cached_property
    def _numbers_with_conflict(self) -> set[int]:
        """The numbers of all requests for which `has_later_conflict` holds."""
        later_users: dict[bytes, set[object]] = defaultdict(set)
        later_writers: dict[bytes, set[object]] = defaultdict(set)
        numbers = set()
        for sent in reversed(self._requests):
            if sent.ending is None:  # It is only queued. Its EXEC has the same keys.
                continue
            for key in sent.keys:
                conflicting_connections = later_users[key] if sent.has_written else later_writers[key]
                if any(connection != sent.connection for connection in conflicting_connections):
                    numbers.add(sent.number)
                later_users[key].add(sent.connection)
                if sent.has_written:
                    later_writers[key].add(sent.connection)
        return numbers
