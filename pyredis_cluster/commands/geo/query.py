"""Code shared by all geospatial searches: parses options such as COUNT, and builds the reply."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pyredis_cluster.commands.geo.members import distance_text
from pyredis_cluster.commands.keys.storing import store
from pyredis_cluster.config.events import NOTIFY_ZSET
from pyredis_cluster.execution.call import Call
from pyredis_cluster.keyspace.geohash import position_of
from pyredis_cluster.keyspace.types.sorted_set import SortedSet
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import PlainDouble, Reply

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.geo_area import Area
    from pyredis_cluster.keyspace.geo_search import Found

_COUNT_NOT_POSITIVE = "ERR COUNT must be > 0"
_ANY_WITHOUT_COUNT = "ERR the ANY argument requires COUNT argument"
STORE_AND_WITH = " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"


@dataclass(slots=True)
class Query:
    """A parsed request for members in an area. `area` is None if the key to search does not exist."""

    area: Area | None = None
    with_distance: bool = False
    with_score: bool = False
    with_position: bool = False
    any: bool = False
    count: int | None = None
    descending: bool | None = None
    """Whether the farthest members come first. None: the members are not sorted."""
    destination: bytes | None = None
    stores_distance: bool = False

    def find(self, index: SortedSet) -> list[Found]:
        """The members to return or store, in order."""
        assert self.area is not None
        # Imported only when needed, so that a server starts faster.
        from pyredis_cluster.keyspace.geo_search import nearest, search

        found = search(index, self.area, self.count if self.any else None)
        if self.descending is not None:
            return nearest(found, self.count, descending=self.descending)
        if self.count is not None and not self.any:
            return nearest(found, self.count, descending=False)
        return found


class Words:
    """The arguments of a request, read one after the other."""

    def __init__(self, words: list[bytes]) -> None:
        self._words = words
        self._at = 0

    def __iter__(self) -> Iterator[bytes]:
        """Yield the remaining arguments in lower case, skipping any that `take` consumes in between."""
        while self._at < len(self._words):
            self._at += 1
            yield self._words[self._at - 1].lower()

    @property
    def remaining(self) -> int:
        """The number of words that were not read yet."""
        return len(self._words) - self._at

    def take(self, count: int) -> list[bytes]:
        """Read the next `count` words. Raises SYNTAX_ERROR if there are fewer."""
        taken = self._words[self._at : self._at + count]
        if len(taken) < count:
            raise CommandError(SYNTAX_ERROR)
        self._at += count
        return taken


def take_option(query: Query, word: bytes, words: Words) -> bool:
    """Parse an option that all searches have, such as COUNT. Returns False if `word` is no such option."""
    if word == b"withdist":
        query.with_distance = True
    elif word == b"withhash":
        query.with_score = True
    elif word == b"withcoord":
        query.with_position = True
    elif word == b"any":
        query.any = True
    elif word in (b"asc", b"desc"):
        query.descending = word == b"desc"
    elif word == b"count":
        query.count = integer(words.take(1)[0])
        if query.count <= 0:
            raise CommandError(_COUNT_NOT_POSITIVE)
    else:
        return False
    return True


def check_storing(query: Query, storing: str) -> None:
    """Raise an error if the query stores its result and has WITHDIST, WITHHASH or WITHCOORD.

    `storing` names the command in the error message.
    """
    if query.destination is not None and (query.with_distance or query.with_score or query.with_position):
        raise CommandError(f"ERR {storing}{STORE_AND_WITH}")


def answer(call: Call, index: SortedSet | None, query: Query, event: bytes = b"georadiusstore") -> Reply:
    """Run the geospatial search `query` on `index` (None if the key is missing), and build the reply.

    The reply lists the members found. If the query has a destination key, they are stored there with the
    keyspace event `event`, and the reply is their number.
    """
    if query.any and query.count is None:
        raise CommandError(_ANY_WITHOUT_COUNT)
    found = [] if index is None else query.find(index)
    if query.destination is not None:
        return _store_found(call, query, found, event)
    if not (query.with_distance or query.with_score or query.with_position):
        return [member for _, (_, member) in found]
    return [_described(each, query) for each in found]


def _described(found: Found, query: Query) -> list[Reply]:
    assert query.area is not None
    distance, (score, member) = found
    described: list[Reply] = [member]
    if query.with_distance:
        described.append(distance_text(distance / query.area.to_metres))
    if query.with_score:
        described.append(int(score))
    if query.with_position:
        described.append(list(map(PlainDouble, position_of(score))))
    return described


def _store_found(call: Call, query: Query, found: list[Found], event: bytes) -> int:
    assert query.destination is not None
    result = None
    if found:
        assert query.area is not None
        if query.stores_distance:
            scores = {member: distance / query.area.to_metres for distance, (_, member) in found}
        else:
            scores = {member: score for _, (score, member) in found}
        result = SortedSet.of(scores, call.keyspace.limits)
    return store(call.db, query.destination, result, NOTIFY_ZSET, event, len(found))
