"""Arithmetic with 32-bit floats. Redis computes vectors with them, so its rounding shows in replies."""

from __future__ import annotations

import struct
from array import array
from collections.abc import Iterable, Sequence
from operator import mul
from typing import Final

SIZE: Final = 4


def rounded(number: float) -> float:
    """The nearest 32-bit float; infinity if the number is too large."""
    return array("f", (number,))[0]


def all_rounded(numbers: Iterable[float]) -> Sequence[float]:
    """The nearest 32-bit float for each number."""
    return array("f", numbers)


def dot(first: Iterable[float], second: Iterable[float]) -> float:
    """The dot product, rounded after each step."""
    total = array("f", (0.0,))
    for product in all_rounded(map(mul, first, second)):
        total[0] += product
    return total[0]


def pack(numbers: Sequence[float]) -> bytes:
    """32-bit floats as little-endian bytes."""
    return struct.pack(f"<{len(numbers)}f", *numbers)


def unpack(data: bytes) -> tuple[float, ...]:
    """The floats in little-endian bytes, whose length must be a multiple of `SIZE`."""
    return struct.unpack(f"<{len(data) // SIZE}f", data)
