"""Compares binary records, such as those of msgpack or `struct`, without knowing their format."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

_CONTROL_BYTE: Final = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f]")
"""Matches the control characters that text does not have. White space and ESC are not among them."""
_WORD_BYTES: Final = re.compile(rb"[\w.:+-]+")


def is_binary(data: bytes) -> bool:
    """Return whether these bytes are binary data: invalid UTF-8, or with unusual control characters."""
    try:
        data.decode()
    except UnicodeDecodeError:
        return True
    return _CONTROL_BYTE.search(data) is not None


def has_fixed_layout(samples: Sequence[bytes]) -> bool:
    """Return whether the samples are binary records of one length that agree in at least half of their bytes.

    Encrypted records agree in fewer bytes, and those few say nothing about their content.
    """
    if not any(map(is_binary, samples)) or len(set(map(len, samples))) > 1:
        return False
    fixed_count = len(list(_fixed_positions(samples)))
    return 2 * fixed_count >= len(samples[0])


def matches_fixed_bytes(data: bytes, samples: Sequence[bytes]) -> bool:
    """Return whether `data` equals the samples at every position where they all agree."""
    if len(data) != len(samples[0]):
        return False
    return all(data[position] == samples[0][position] for position in _fixed_positions(samples))


def _fixed_positions(samples: Sequence[bytes]) -> Iterator[int]:
    """Yield the byte offsets at which all samples are equal.

    A word, such as an id or a date, is left out entirely if any of its characters varies, because its other
    characters often agree by chance.
    """
    columns = [bytes(column) for column in zip(*samples, strict=True)]
    for is_word, group in groupby(range(len(columns)), lambda at: bool(_WORD_BYTES.fullmatch(columns[at]))):
        positions = list(group)
        fixed = [position for position in positions if len(set(columns[position])) == 1]
        if not is_word or fixed == positions:
            yield from fixed
