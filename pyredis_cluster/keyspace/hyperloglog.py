"""HyperLogLogs: strings that hold 16384 registers, byte for byte as Redis writes them.

    offset  bytes
    0       4      `HYLL`
    4       1      encoding: 0 dense, 1 sparse
    5       3      unused
    8       8      cached cardinality, little-endian; its highest bit is set while it is out of date
    16             registers

Dense registers have 6 bits each, the first in the lowest bits of the first byte. Sparse ones are runs of
equal registers:

    00xxxxxx            ZERO   x + 1 registers are 0
    01xxxxxx xxxxxxxx   XZERO  x + 1 registers are 0
    1vvvvvxx            VAL    x + 1 registers are v + 1

Sources: hyperloglog.c of Redis 7.2 for the format, and for how sparse runs are split and joined; O. Ertl,
"New cardinality estimation algorithms for HyperLogLog sketches" (2017) for the estimate.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import Counter
from functools import lru_cache, partial
from itertools import repeat
from math import inf, sqrt
from operator import length_hint

from pyredis_cluster.keyspace import murmur
from pyredis_cluster.protocol.errors import CommandError

CORRUPTED = "INVALIDOBJ Corrupted HLL object detected"

REGISTERS = 1 << 14
_HEADER_BYTES = 16
_DENSE_BYTES = _HEADER_BYTES + REGISTERS * 6 // 8
_DENSE_MAGIC = b"HYLL\0"
_MAGIC = (_DENSE_MAGIC, b"HYLL\1")
"""The first bytes of a dense and of a sparse HyperLogLog."""
_ENCODING = 4
_CACHE = slice(8, 16)
_CACHE_FLAGS = 15
_OUT_OF_DATE = 0x80

_MOST_SPARSE_VALUE = 32
_MOST_ZEROS = 64
"""The longest run of zeros that takes one byte."""
_MOST_VALUES = 4
_MOST_JOINS = 5
"""Maximum number of sparse runs that are checked after a change, to merge adjacent runs of equal value."""

_XZERO = re.compile(rb"[\x40-\x7f].?", re.DOTALL)
"""Matches XZERO, the two-byte run of the sparse encoding.

Start the search at the first run, so that the second byte of a run is never mistaken for the start of one.
"""
_TWO_VALUES = re.compile(rb"[\x80-\xff][\x80-\xff]")
"""Matches wherever a VAL run follows another one. Only such runs can be joined."""
_LENGTHS = bytes(0 if 0x40 <= run < 0x80 else run + 1 if run < 0x40 else (run & 3) + 1 for run in range(256))
"""Maps the first byte of a sparse run to the run's number of registers; to 0 for a two-byte run."""
_LENGTH_OF = tuple(_LENGTHS)
_FAR_BYTES = 100
"""It pays to skip runs all at once if they take more bytes than this."""
_MARGIN_BYTES = 24
"""How far a skip stays behind the estimated offset of a register."""
_MARK_BYTES = 12
"""A search that passes more bytes than this leaves a mark for later searches."""
_JOINED_BYTES = 2 * _MOST_JOINS
"""The runs that `_join_runs` can change lie within this many bytes from where it begins."""

_LOW_BITS = [bytes(byte & mask for byte in range(256)) for mask in (63, 15, 3)]
_HIGH_BITS = [bytes(byte >> shift for byte in range(256)) for shift in (6, 4, 2)]

_LANES_LOW = int.from_bytes(b"\x01" * REGISTERS, "little")
_LANES_HIGH = _LANES_LOW << 7

_OVERFLOW = 1 << 63
"""The result if an estimate does not fit a signed 64-bit integer, which only forged registers can cause."""

_ALPHA = 0.721347520444481703680
"""0.5 / ln(2)"""


def new() -> bytearray:
    """An empty HyperLogLog: sparse, one run of zeros."""
    return bytearray(b"HYLL\x01" + bytes(11) + b"\x7f\xff")


def is_valid(data: bytes | bytearray) -> bool:
    """Whether a string has the header of a HyperLogLog and, if it is dense, the right length."""
    if len(data) == _DENSE_BYTES:
        return data.startswith(_MAGIC)
    return data.startswith(_MAGIC[1]) and len(data) >= _HEADER_BYTES


def is_sparse(data: bytes | bytearray) -> bool:
    """Whether a valid HyperLogLog has the sparse encoding, not the dense one."""
    return data[_ENCODING] == 1


def add(data: bytearray, elements: list[bytes], most_sparse_bytes: int) -> int:
    """Add elements. Returns how many of them changed a register.

    A sparse HyperLogLog that would be longer than `most_sparse_bytes` becomes dense, as does one that needs a
    value above 32. Raises CORRUPTED; elements before the error stay added.
    """
    changes = 0
    sparse = _SparseEditor(data, most_sparse_bytes) if data[_ENCODING] else None
    for hashed in murmur.hashes_of(elements):
        # The lowest 14 bits choose the register. Its value is the position of the first set bit after them.
        low_bits = hashed & 0x3FFFFFFF  # They nearly always suffice, and small integers are faster.
        register = low_bits & 16383
        rest = low_bits >> 14 or hashed >> 14 | 1 << 50
        value = (rest & -rest).bit_length()
        if sparse is not None and data[_ENCODING]:
            changes += sparse.raise_register(register, value)
        else:
            changes += _raise_dense(data, register, value)
    return changes


def _raise_dense(data: bytearray, register: int, value: int) -> bool:
    """Set a register of a dense HyperLogLog to `value` if that is higher. Returns whether it changed."""
    bit = register * 6
    at = _HEADER_BYTES + (bit >> 3)
    shift = bit & 7
    if shift <= 2:
        if data[at] >> shift & 63 >= value:
            return False
        data[at] = data[at] & ~(63 << shift) | value << shift
        return True
    both = data[at] | data[at + 1] << 8
    if both >> shift & 63 >= value:
        return False
    both = both & ~(63 << shift) | value << shift
    data[at] = both & 255
    data[at + 1] = both >> 8
    return True


Place = tuple[int, int, int]
"""A run of a sparse HyperLogLog: its offset, its first register, the offset of the run before it or 0."""


class _SparseEditor:
    """Changes many registers of a sparse HyperLogLog, which nothing else may change meanwhile.

    The run of a register is found by adding up the lengths of the runs before it. The editor marks some of
    the runs that it finds, so that a later search begins at the nearest mark.
    """

    __slots__ = ("_data", "_firsts", "_gaps", "_most_bytes")

    def __init__(self, data: bytearray, most_bytes: int) -> None:
        self._data = data
        self._most_bytes = most_bytes
        self._firsts = [0, REGISTERS]
        """The first register of each marked run, in order. The last mark is beyond all runs."""
        self._gaps = [_HEADER_BYTES, len(data) + _JOINED_BYTES]
        """The bytes from the previous mark to each mark. Unlike offsets, only one changes with a run."""

    def raise_register(self, register: int, value: int) -> bool:
        """Set a register to `value` if that is higher. Returns whether it changed. Raises CORRUPTED.

        The HyperLogLog may become dense, and the editor must not be used after that.
        """
        data, firsts, gaps = self._data, self._firsts, self._gaps
        if value > _MOST_SPARSE_VALUE:
            make_dense(data)
            return _raise_dense(data, register, value)
        following = bisect_right(firsts, register)
        start = sum(gaps[:following])
        at, first, previous = place = _find_run(data, register, start, firsts[following - 1])
        if at == start and following > 1:
            # The run may be joined with the previous one, which this search has not seen.
            self._remove_mark(following - 1)
            return self.raise_register(register, value)
        while start + gaps[following] < at + _JOINED_BYTES:
            self._remove_mark(following)
        if previous - start > _MARK_BYTES:
            gaps[following] -= previous - start
            gaps.insert(following, previous - start)
            firsts.insert(following, first - _run_length(data, previous))
            following += 1
        size = len(data)
        has_changed = _raise_run(data, place, register, value, self._most_bytes)
        gaps[following] += len(data) - size
        return has_changed

    def _remove_mark(self, index: int) -> None:
        gap = self._gaps.pop(index)
        self._gaps[index] += gap
        del self._firsts[index]


def _raise_run(data: bytearray, place: Place, register: int, value: int, most_bytes: int) -> bool:
    """Set a register in the sparse run at `place` to `value` if that is higher. Returns whether it changed.

    The run is split into up to three runs. Then neighbouring runs with equal values are joined, from the
    previous run on, in at most five steps. The resulting bytes depend on the order of these steps, so it is
    the same as in Redis.
    """
    at, first, previous = place
    run = data[at]
    if run & 0x80 and (run >> 2 & 31) + 1 >= value:
        return False
    changed = 0x80 | (value - 1) << 2
    length, width = _LENGTHS[run], 1
    if length == 1:
        data[at] = changed
    else:
        if not length:
            length, width = _xzero_length(data, at), 2
        before = register - first
        pieces = b"%b%c%b" % (_same_run(run, before), changed, _same_run(run, length - before - 1))
        if len(pieces) > width and len(data) + len(pieces) - width > most_bytes:
            make_dense(data)
            return _raise_dense(data, register, value)
        data[at : at + width] = pieces
    at = previous or _HEADER_BYTES
    if _TWO_VALUES.search(data, at, at + _JOINED_BYTES):
        _join_runs(data, at)
    data[_CACHE_FLAGS] |= _OUT_OF_DATE
    return True


def _find_run(data: bytearray, register: int, at: int, first: int) -> Place:
    """Find the run that contains the register with the number `register`.

    The search begins with the run at offset `at`, whose first register has the number `first`. Raises
    CORRUPTED if no run contains the register.
    """
    previous = 0
    # Hashes are spread evenly, so all parts of a HyperLogLog take about as many bytes per register.
    distance = (register - first) * len(data) // REGISTERS
    if distance > _FAR_BYTES:
        at, first = _skip_runs(data, register, at, first, distance - _MARGIN_BYTES)
    start = at
    lengths = _LENGTH_OF
    before = 0
    runs = iter(data[at:])
    for run in runs:
        # If the second byte is missing, the length is 0, and the loop ends without having found the register.
        length = lengths[run] or ((run & 63) << 8 | next(runs, -1)) + 1
        first += length
        if first > register:
            break
        before = run
    else:
        raise CommandError(CORRUPTED)
    # Compute the offset of the run from the number of bytes that the iterator has left, so that the loop need
    # not count them.
    at = len(data) - length_hint(runs) - (1 if lengths[run] else 2)
    if at > start:
        previous = at - (1 if lengths[before] else 2)
    return at, first - length, previous


def _skip_runs(data: bytearray, register: int, at: int, first: int, most_bytes: int) -> tuple[int, int]:
    """Skip runs of up to `most_bytes` at once, but stay before the run that contains `register`.

    `at` and `first` are the offset and the first register of a run. Returns the same for the run reached.
    """
    end = min(at + most_bytes, len(data) - 1)
    while end > at:
        if 0x40 <= data[end - 1] < 0x80:  # This may be the first byte of a run of two.
            end -= 1
            continue
        reached = first + _count_covered(data[at:end])
        if reached + _run_length(data, end) <= register:
            return end, reached
        end -= max(_MARGIN_BYTES, (end - at) // 8)
    return at, first


def _count_covered(runs: bytearray) -> int:
    """The number of registers in these complete runs."""
    long_runs = b"".join(_XZERO.findall(runs))
    in_long_runs = (sum(long_runs[::2]) << 8) + sum(long_runs[1::2]) - 0x3FFF * (len(long_runs) // 2)
    # `_LENGTHS` mistakes the second bytes of long runs for runs.
    return sum(runs.translate(_LENGTHS)) - sum(long_runs.translate(_LENGTHS)) + in_long_runs


def _run_length(data: bytes | bytearray, at: int) -> int:
    return _LENGTHS[data[at]] or _xzero_length(data, at)


def _xzero_length(data: bytes | bytearray, at: int) -> int:
    # If the second byte is missing, it counts as 0: Redis reads the zero byte that ends the string.
    return ((data[at] & 63) << 8 | (data[at + 1] if at + 1 < len(data) else 0)) + 1


@lru_cache(maxsize=4096)
def _same_run(run: int, length: int) -> bytes:
    """Encode a run of `length` registers with the same value as in `run`. Returns b"" if `length` is 0."""
    if not length:
        return b""
    if run & 0x80:
        return bytes((run & 0xFC | length - 1,))
    return bytes((length - 1,)) if length <= _MOST_ZEROS else (length - 1 | 0x4000).to_bytes(2, "big")


def _join_runs(data: bytearray, at: int) -> None:
    for _ in range(_MOST_JOINS):
        if at + 1 >= len(data):
            return
        run = data[at]
        if run & 0x80:
            following = data[at + 1]
            # The length of each run is stored minus one, so add 2. Join the runs if their values are equal.
            length = (run & 3) + (following & 3) + 2
            if not (run ^ following) & 0xFC and length <= _MOST_VALUES:
                data[at : at + 2] = bytes((run & 0xFC | length - 1,))
            else:
                at += 1
        else:
            at += 2 if run & 0x40 else 1


def make_dense(data: bytearray) -> None:
    """Convert a sparse HyperLogLog to the dense encoding; the cached cardinality stays. Raises CORRUPTED."""
    packed = _pack(_sparse_registers(data))
    data[_HEADER_BYTES:] = packed
    data[_ENCODING] = 0


def registers(data: bytes | bytearray) -> bytes:
    """The values of all registers, one byte each. Raises CORRUPTED."""
    return _sparse_registers(data) if is_sparse(data) else _dense_registers(data)


def _sparse_registers(data: bytes | bytearray) -> bytes:
    found = bytearray()
    at, end = _HEADER_BYTES, len(data)
    while at < end:
        run = data[at]
        if run & 0x80:
            found += bytes(((run >> 2 & 31) + 1,)) * ((run & 3) + 1)
        elif run & 0x40:
            found += bytes(_xzero_length(data, at))
            at += 1
        else:
            found += bytes(run + 1)
        at += 1
        if len(found) > REGISTERS:
            break
    if len(found) != REGISTERS:
        raise CommandError(CORRUPTED)
    return bytes(found)


def _planes(data: bytes | bytearray) -> list[bytes]:
    """The dense registers in four strings: numbers 0, 4, 8, …, then 1, 5, 9, … and so on.

    Three bytes hold four registers. The first bytes of all groups are read as one integer, and so are the
    second and the third ones, so that all groups are decoded at once.
    """
    first, second, third = (data[_HEADER_BYTES + place :: 3] for place in range(3))
    number = partial(int.from_bytes, byteorder="little")
    count = REGISTERS // 4
    middle = number(first.translate(_HIGH_BITS[0])) | number(second.translate(_LOW_BITS[1])) << 2
    upper = number(second.translate(_HIGH_BITS[1])) | number(third.translate(_LOW_BITS[2])) << 4
    return [
        bytes(first.translate(_LOW_BITS[0])),
        middle.to_bytes(count, "little"),
        upper.to_bytes(count, "little"),
        bytes(third.translate(_HIGH_BITS[2])),
    ]


def _dense_registers(data: bytes | bytearray) -> bytes:
    found = bytearray(REGISTERS)
    for place, plane in enumerate(_planes(data)):
        found[place::4] = plane
    return bytes(found)


def _pack(values: bytes) -> bytes:
    """Encode registers, given as one byte each, in the dense form without the header."""
    number = partial(int.from_bytes, byteorder="little")
    first, second, third, fourth = (values[place::4] for place in range(4))
    count = REGISTERS // 4
    packed = bytearray(3 * count)
    packed[0::3] = (number(first) | number(second.translate(_LOW_BITS[2])) << 6).to_bytes(count, "little")
    packed[1::3] = (
        number(second.translate(_HIGH_BITS[2])) | number(third.translate(_LOW_BITS[1])) << 4
    ).to_bytes(count, "little")
    packed[2::3] = (number(third.translate(_HIGH_BITS[1])) | number(fourth) << 2).to_bytes(count, "little")
    return bytes(packed)


def describe_runs(data: bytes | bytearray) -> bytes:
    """The runs of a sparse HyperLogLog as PFDEBUG DECODE shows them: `Z:800 z:12 v:3,2`."""
    shown = []
    at = _HEADER_BYTES
    while at < len(data):
        run = data[at]
        length = _run_length(data, at)
        if run & 0x80:
            shown.append(b"v:%d,%d" % ((run >> 2 & 31) + 1, length))
        else:
            shown.append((b"Z:%d" if run & 0x40 else b"z:%d") % length)
        at += 2 if run & 0xC0 == 0x40 else 1
    return b" ".join(shown)


def highest(left: bytes, right: bytes) -> bytes:
    """The larger value of each register of two HyperLogLogs, all compared at once in large integers."""
    ours, theirs = int.from_bytes(left, "little"), int.from_bytes(right, "little")
    # Each register takes one byte of the integers. After the subtraction, the highest bit of a byte is set if
    # the register of `left` is at least as large as the register of `right`.
    chosen = ((ours | _LANES_HIGH) - theirs & _LANES_HIGH) >> 7
    mask = (chosen << 8) - chosen
    return (ours & mask | theirs & ~mask).to_bytes(REGISTERS, "little")


def merge(data: bytearray, values: bytes, most_sparse_bytes: int, *, dense: bool) -> None:
    """Raise the registers of `data` to `values`, none of which may be lower than the current one.

    With `dense`, convert `data` to the dense encoding first. Raises CORRUPTED.
    """
    if is_sparse(data) and dense:
        make_dense(data)
    if is_sparse(data):
        _merge_runs(data, values, most_sparse_bytes)
    if not is_sparse(data):
        data[_HEADER_BYTES:] = _pack(values)
    invalidate(data)


def _merge_runs(data: bytearray, values: bytes, most_bytes: int) -> None:
    """Raise the registers of a sparse HyperLogLog to `values`. Stop early if it becomes dense."""
    number = partial(int.from_bytes, byteorder="little")
    changed = (number(values) ^ number(_sparse_registers(data))).to_bytes(REGISTERS, "little")
    sparse = _SparseEditor(data, most_bytes)
    for match in re.finditer(rb"[^\0]", changed):
        sparse.raise_register(match.start(), values[match.start()])
        if not is_sparse(data):
            return


def cached_count(data: bytes | bytearray) -> int | None:
    """The cardinality that is stored in the header, or None if it is out of date."""
    if data[_CACHE_FLAGS] & _OUT_OF_DATE:
        return None
    return int.from_bytes(data[_CACHE], "little")


def invalidate(data: bytearray) -> None:
    """Mark the cached cardinality as out of date."""
    data[_CACHE_FLAGS] |= _OUT_OF_DATE


def count_and_cache(data: bytearray) -> int:
    """Estimate the cardinality and store it in the header. Raises CORRUPTED."""
    counted = _estimate(_sparse_histogram(data) if is_sparse(data) else _histogram(_planes(data)))
    data[_CACHE] = counted.to_bytes(8, "little")
    return counted


def count_registers(values: bytes) -> int:
    """Estimate the cardinality from the values of all registers, one byte each."""
    return _estimate(_histogram([values]))


def _histogram(planes: list[bytes]) -> list[int]:
    """How many registers have each value from 0 to 63. `planes` together hold one byte per register."""
    counts = [0] * 64
    left = REGISTERS
    for value in range(64):
        counts[value] = found = sum(plane.count(value) for plane in planes)
        left -= found
        if not left:
            break
    return counts


def _sparse_histogram(data: bytes | bytearray) -> list[int]:
    counts = [0] * 64
    runs = data[_HEADER_BYTES:]
    counts[0] = sum(map(_xzero_length, _XZERO.findall(runs), repeat(0)))
    for run, times in Counter(_XZERO.sub(b"", runs)).items():
        counts[(run >> 2 & 31) + 1 if run & 0x80 else 0] += _LENGTHS[run] * times
    if sum(counts) != REGISTERS:
        raise CommandError(CORRUPTED)
    return counts


def _estimate(counts: list[int]) -> int:
    size = float(REGISTERS)
    total = size * _tau((size - counts[51]) / size)
    for value in range(50, 0, -1):
        total = (total + counts[value]) * 0.5
    total += size * _sigma(counts[0] / size)
    estimate = _ALPHA * size * size / total if total else inf
    if estimate >= _OVERFLOW:
        return _OVERFLOW
    whole = int(estimate)
    return whole + (estimate - whole >= 0.5)


def _sigma(share: float) -> float:
    if share == 1.0:
        return inf
    factor = 1.0
    total, previous = share, -1.0
    while total != previous:
        share *= share
        previous = total
        total += share * factor
        factor += factor
    return total


def _tau(share: float) -> float:
    if share in (0.0, 1.0):
        return 0.0
    factor = 1.0
    total, previous = 1 - share, -1.0
    while total != previous:
        share = sqrt(share)
        previous = total
        factor *= 0.5
        rest = 1 - share
        total -= rest * rest * factor
    return total / 3
