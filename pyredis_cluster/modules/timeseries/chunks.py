"""Chunks: runs of samples that fill up, grow and split as those of the real module.

That shows in TS.INFO, and decides when old samples are freed. In memory no chunk is compressed, so that a
sample is found by bisection.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from itertools import islice, starmap
from struct import Struct
from typing import ClassVar, Final, Self

from pyredis_cluster.keyspace.types.module_value import Field, Fields
from pyredis_cluster.modules.timeseries import gorilla
from pyredis_cluster.protocol.numbers import INT64_MAX

Sample = tuple[int, float]
"""A time, usually Unix time in milliseconds, and a value."""

SAMPLE: Final = Struct("<qd")
_GROWTH_BYTES: Final = 32


def require(condition: object, fault: str) -> None:
    """Raise ValueError if stored data does not meet a condition."""
    if not condition:
        raise ValueError(fault)


class Chunk:
    """An uncompressed chunk. `size` is the number of bytes that it has for samples in the real module."""

    __slots__ = ("size", "times", "values")

    encoding: ClassVar = b"uncompressed"
    header_bytes: ClassVar = 32

    def __init__(self, size: int) -> None:
        self.size = size
        self.times = array("q")
        self.values = array("d")

    def append(self, time: int, value: float) -> bool:
        """Add a sample after all others, if there is room. Returns whether there was. O(1)."""
        if SAMPLE.size * (len(self.times) + 1) > self.size:
            return False
        self.times.append(time)
        self.values.append(value)
        return True

    def replace(self, start: int, stop: int, samples: Sequence[Sample] = ()) -> None:
        """Put `samples` in place of those from index `start` to before `stop`, and grow if needed. O(n)."""
        self.times[start:stop] = array("q", [time for time, _ in samples])
        self.values[start:stop] = array("d", [value for _, value in samples])
        self._grow(start)

    def _grow(self, first_changed: int) -> None:
        self.size = max(self.size, SAMPLE.size * len(self.times))

    def _shrink(self) -> None:
        self.size = SAMPLE.size * len(self.times)

    def split(self) -> Self:
        """Move the later half of the samples to a new chunk. O(n)."""
        later, count = self.copy(), len(self.times)
        later.replace(0, count - count // 2)
        self.replace(count - count // 2, count)
        later._shrink()
        self._shrink()
        return later

    def places(self, start: int, end: int) -> range:
        """The indexes of the samples from time `start` to `end`. O(log n)."""
        return range(bisect_left(self.times, start), bisect_right(self.times, end))

    def between(self, start: int, end: int, *, is_reversed: bool) -> Iterator[Sample]:
        """The samples from time `start` to `end`."""
        places = self.places(start, end)[:: -1 if is_reversed else 1]
        return zip(map(self.times.__getitem__, places), map(self.values.__getitem__, places), strict=True)

    def copy(self) -> Self:
        """An independent copy. O(n)."""
        other = copy(self)
        other.times, other.values = self.times[:], self.values[:]
        return other

    def fields(self) -> Sequence[Field]:
        """The RDB data: the first time, the number of samples, the size and the samples."""
        data = b"".join(starmap(SAMPLE.pack, zip(self.times, self.values, strict=True)))
        return self.times[0] if self.times else 0, len(self.times), self.size, data.ljust(self.size, b"\0")

    @classmethod
    def load(cls, fields: Fields) -> Self:
        """The reverse of `fields`. Raises ValueError."""
        _, count, size, data = fields.number(), fields.number(), fields.number(), fields.string()
        require(SAMPLE.size * count <= size == len(data), "the size of a chunk is wrong")
        return cls._filled(size, SAMPLE.iter_unpack(data[: SAMPLE.size * count]))

    @classmethod
    def _filled(cls, size: int, samples: Iterable[Sample]) -> Self:
        chunk, last = cls(size), -1
        for time, value in samples:
            require(last < time <= INT64_MAX, "the samples are out of order")
            require(chunk.append(time, value), "the size of a chunk is wrong")
            last = time
        return chunk


class CompressedChunk(Chunk):
    """A chunk that counts the bits that its samples would need."""

    __slots__ = ("_previous", "_state")

    encoding: ClassVar = b"compressed"
    header_bytes: ClassVar = 80

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self._state = self._previous = gorilla.first_state(0, 0.0)
        """The states after the last two samples. With the earlier one, the last value changes in O(1)."""

    def append(self, time: int, value: float) -> bool:
        state = gorilla.step(self._state, time, value)[0] if self.times else gorilla.first_state(time, value)
        if state[0] > 8 * self.size:
            return False
        self._previous, self._state = self._state, state
        self.times.append(time)
        self.values.append(value)
        return True

    def _grow(self, first_changed: int) -> None:
        times, values = self.times, self.values
        if 0 < first_changed == len(times) - 1 and times[-2:].tolist() == [self._previous[1], self._state[1]]:
            self._state, start = self._previous, first_changed
        else:
            self._state = self._previous = self._first_state()
            start = 1
        for time, value in zip(times[start:], values[start:], strict=True):
            self._previous, self._state = self._state, gorilla.step(self._state, time, value)[0]
        while self._state[0] > 8 * self.size:
            self.size += _GROWTH_BYTES

    def _first_state(self) -> gorilla.State:
        return gorilla.first_state(*((self.times[0], self.values[0]) if self.times else (0, 0.0)))

    def _shrink(self) -> None:
        if (spare := (8 * self.size - self._state[0]) // 8) > 1:
            self.size = (self.size - spare + 1) // 8 * 8 + 8

    def fields(self) -> Sequence[Field]:
        """The RDB data: size, number of samples, bits used, first sample, last state, and the data."""
        first, (used, *state) = self._first_state(), self._state
        data = gorilla.encoded(first, islice(zip(self.times, self.values, strict=True), 1, None))
        return self.size, len(self.times), used, first[3], first[1], *state, data.ljust(self.size, b"\0")

    @classmethod
    def load(cls, fields: Fields) -> Self:
        size, count, _, word, time, *_ = (fields.number() for _ in range(10))
        data = fields.string()
        require(size == len(data) and count <= 4 * size + 1, "the size of a chunk is wrong")
        return cls._filled(size, gorilla.decoded(data, time, word, count))
