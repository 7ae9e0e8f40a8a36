"""The data sets of `large_dump`: the requests that write each key, and the request that reads it."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from benchmarks.application_data import Texts
from tests.support.wire import Arg

Request = tuple[Arg, ...]

_TTL_S = 10 * 365 * 24 * 3600
"""Long enough that no key of a kept dump expires."""


class Values:
    """Makes the requests that write one key of each kind; the same ones in each run."""

    def __init__(self) -> None:
        self._random = random.Random(1)
        self._texts = Texts()

    def text(self, key: str) -> Iterator[Request]:
        """A string of 50 to 300 bytes that looks like cached JSON. Short ones are the most common."""
        size = 50 + int(251 * self._random.random() ** 4)
        text = ""
        while len(text) < size:
            text += f'{{"status":"active","title":"{self._texts.words(1)}"}},'
        yield "SET", key, text[:size]

    def expiring_text(self, key: str) -> Iterator[Request]:
        """A string with a TTL."""
        for request in self.text(key):
            yield *request, "EX", _TTL_S + self._random.randrange(86_400)

    def profile(self, key: str) -> Iterator[Request]:
        """A hash of six fields."""
        fields: dict[str, Arg] = {
            "name": self._texts.words(1),
            "city": self._texts.words(1),
            "plan": self._random.choice(("free", "team", "pro")),
            "age": self._random.randint(18, 90),
            "visits": self._random.randrange(5000),
            "seen": 1_700_000_000 + self._random.randrange(10**7),
        }
        yield "HSET", key, *_flat(fields)

    def ranking(self, key: str) -> Iterator[Request]:
        """A sorted set of 20 members."""
        words: list[Arg] = []
        for player in self._random.sample(range(10_000), 20):
            words += [self._random.randrange(1000), f"p{player}"]
        yield "ZADD", key, *words

    def _numbers(self) -> list[int]:
        """10 to 5,000 different numbers. Their count is uniform on a logarithmic scale."""
        count = round(10 * 500 ** self._random.random())
        return self._random.sample(range(10**7), count)

    def queue(self, key: str) -> Iterator[Request]:
        """A list."""
        yield "RPUSH", key, *[f"job:{number}:{self._texts.words(1)}" for number in self._numbers()]

    def tags(self, key: str) -> Iterator[Request]:
        """A set of strings."""
        yield "SADD", key, *[f"tag:{number}" for number in self._numbers()]

    def ids(self, key: str) -> Iterator[Request]:
        """A set of integers."""
        yield "SADD", key, *self._numbers()

    def index(self, key: str) -> Iterator[Request]:
        """A hash."""
        yield "HSET", key, *_flat({f"item:{number}": self._texts.words(1) for number in self._numbers()})

    def board(self, key: str) -> Iterator[Request]:
        """A sorted set whose scores have fractions."""
        words: list[Arg] = []
        for number in self._numbers():
            words += [str(self._random.randrange(10**6) / 100), f"user:{number}"]
        yield "ZADD", key, *words

    def events(self, key: str) -> Iterator[Request]:
        """A stream."""
        for position, number in enumerate(self._numbers()):
            entry_id = f"{1_700_000_000_000 + 250 * position}-0"
            yield "XADD", key, entry_id, "user", number, "action", self._texts.words(1)


def _flat(fields: dict[str, Arg]) -> Iterator[Arg]:
    for field, value in fields.items():
        yield field
        yield value


@dataclass(frozen=True)
class Kind:
    """Keys of one kind. `read` is the request that reads a whole value, without the key."""

    prefix: str
    key_count: int
    write: Callable[[Values, str], Iterator[Request]]
    read: Request


_KINDS = {
    "mixed": (
        Kind("page", 175_000, Values.text, ("GET",)),
        Kind("cache", 175_000, Values.expiring_text, ("GET",)),
        Kind("user", 125_000, Values.profile, ("HGETALL",)),
        Kind("rank", 25_000, Values.ranking, ("ZRANGE", 0, -1, "WITHSCORES")),
    ),
    "collections": (
        Kind("queue", 850, Values.queue, ("LRANGE", 0, -1)),
        Kind("tags", 850, Values.tags, ("SMEMBERS",)),
        Kind("ids", 350, Values.ids, ("SMEMBERS",)),
        Kind("index", 850, Values.index, ("HGETALL",)),
        Kind("board", 850, Values.board, ("ZRANGE", 0, -1, "WITHSCORES")),
        Kind("events", 30, Values.events, ("XRANGE", "-", "+")),
    ),
}
NAMES = list(_KINDS)


@dataclass(frozen=True)
class DataSet:
    """One of `NAMES`, with `scale` times its default number of keys."""

    name: str
    scale: float

    def _count_of(self, kind: Kind) -> int:
        return max(round(kind.key_count * self.scale), 1)

    @property
    def key_count(self) -> int:
        """The number of keys of all kinds."""
        return sum(map(self._count_of, _KINDS[self.name]))

    def _keys(self) -> Iterator[tuple[Kind, str]]:
        for kind in _KINDS[self.name]:
            for number in range(self._count_of(kind)):
                yield kind, f"{kind.prefix}:{number}"

    def writes(self) -> Iterator[Request]:
        """The requests that write all keys."""
        values = Values()
        for kind, key in self._keys():
            yield from kind.write(values, key)

    def reads(self) -> Iterator[Request]:
        """One request for each key, which reads its whole value."""
        for kind, key in self._keys():
            command, *arguments = kind.read
            yield command, key, *arguments
