"""The compression of samples in RDB data. Its size also decides when a chunk is full.

The first sample is stored apart. Each later one is a time and a value, with the lowest bit of a number first:

    time    the change of the interval: as many ones as its place in `_WIDTHS`, a zero unless that is the
            last place, and the signed number in that width
    value   its bits XOR those of the value before: `0` if none differs; `10` and the bits in the window of
            the value before; or `11`, 5 bits of leading zeros, 6 bits of length - 1, and the bits

Source: T. Pelkonen et al., "Gorilla: A Fast, Scalable, In-Memory Time Series Database", and dumps.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache
from struct import Struct
from typing import Final

State = tuple[int, int, int, int, int, int]
"""After a sample: the bits used, its time, interval and value as bits, and the zeros around the window."""

_WIDTHS: Final = (0, 5, 8, 11, 15, 32, 64)
_LAST_PLACE: Final = len(_WIDTHS) - 1
_WINDOW_BITS: Final = 11
_DOUBLE, _WORD = Struct("<d"), Struct("<Q")


def word_of(value: float) -> int:
    """The 64 bits of a double."""
    word: int = _WORD.unpack(_DOUBLE.pack(value))[0]
    return word


def first_state(time: int, value: float) -> State:
    """The state after the first sample."""
    return 0, time, 0, word_of(value), 32, 32


def step(state: State, time: int, value: float) -> tuple[State, int]:
    """The state after a further sample, and the code of the sample."""
    used, last_time, last_interval, last_word, leading, trailing = state
    interval, word = time - last_time, word_of(value)
    code, length = (0, 1) if interval == last_interval else _time_code(interval - last_interval)
    if not (changed := word ^ last_word):
        return (used + length + 1, time, interval, word, leading, trailing), code
    before, after = min(64 - changed.bit_length(), 31), (changed & -changed).bit_length() - 1
    width, window = 64 - before - after, 64 - leading - trailing
    if before >= leading and after >= trailing and width + _WINDOW_BITS > window:
        code |= (0b01 | changed >> trailing << 2) << length
        return (used + length + 2 + window, time, interval, word, leading, trailing), code
    code |= (0b11 | before << 2 | width - 1 << 7 | changed >> after << 13) << length
    return (used + length + 2 + _WINDOW_BITS + width, time, interval, word, before, after), code


@lru_cache(maxsize=1024)
def _time_code(change: int) -> tuple[int, int]:
    place, needed = 1, max(change, ~change).bit_length() + 1
    while place < _LAST_PLACE and _WIDTHS[place] < needed:
        place += 1
    prefix, width = min(place + 1, _LAST_PLACE), _WIDTHS[place]
    return (1 << place) - 1 | change % (1 << width) << prefix, prefix + width


def encoded(state: State, samples: Iterable[tuple[int, float]]) -> bytes:
    """The data of the samples that follow the first one, after which the state was `state`."""
    data, pending = bytearray(), 0
    for time, value in samples:
        place = state[0] % 8
        state, code = step(state, time, value)
        pending |= code << place
        whole = state[0] // 8 - len(data)
        data += pending.to_bytes(whole + 1, "little")
        pending = data.pop()
    return bytes(data) + bytes([pending] if state[0] % 8 else [])


def decoded(data: bytes, time: int, word: int, count: int) -> Iterator[tuple[int, float]]:
    """`count` samples, of which the first has `time` and the bits `word`. Raises ValueError."""
    position = interval = 0
    leading = trailing = 32

    def take(width: int) -> int:
        nonlocal position
        start, position = position, position + width
        if position > 8 * len(data):
            raise ValueError("a chunk has too few samples")
        return int.from_bytes(data[start // 8 : position // 8 + 1], "little") >> start % 8 & (1 << width) - 1

    for number in range(count):
        if number:
            place = 0
            while place < _LAST_PLACE and take(1):
                place += 1
            if width := _WIDTHS[place]:
                sign = 1 << width - 1
                interval += (take(width) ^ sign) - sign
            time += interval
            if take(1):
                if take(1):
                    leading = take(5)
                    trailing = 63 - leading - take(6)
                    if trailing < 0:
                        raise ValueError("a value has more than 64 bits")
                word ^= take(64 - leading - trailing) << trailing
        yield time, _DOUBLE.unpack(_WORD.pack(word))[0]
