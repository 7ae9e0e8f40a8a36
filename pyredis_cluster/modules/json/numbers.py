"""Numbers as the real module reads, prints and computes them: integers of 64 bits, and finite doubles."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, Final

from pyredis_cluster.protocol.numbers import INT64_MAX, INT64_MIN

_LIMIT: Final = 1 << 64
_MAX_DIGITS: Final = 20
_EXACT_DIGITS: Final = 15
"""A double holds this many digits, and ten to this power, without rounding."""
_MAX_EXPONENT: Final = 308
_POWERS: Final = [float(f"1e{exponent}") for exponent in range(_MAX_EXPONENT + 1)]


def read_integer(text: str) -> int | float:
    """A number without fraction and exponent. Beyond 64 bits it is a double, and so is `-0`."""
    if len(text) <= _MAX_DIGITS and text != "-0" and INT64_MIN <= (number := int(text)) < _LIMIT:
        return number
    return read_double(text)


def read_double(text: str) -> float:
    """A number as a double. Raises ValueError if it is too large.

    The digits that fit into 64 bits are rounded to a double, and then scaled by a power of ten. These are two
    roundings, so with more than 15 digits the last one may differ from the result of `float`.
    """
    if len(text) <= _EXACT_DIGITS and "e" not in text and "E" not in text:
        return float(text)
    mantissa, _, exponent_text = text.lower().partition("e")
    whole, _, fraction = mantissa.partition(".")
    digits = (whole + fraction).lstrip("-0")
    kept = digits[:_MAX_DIGITS]
    significand = int(kept or 0)
    exponent = len(digits) - len(kept) - len(fraction)
    if significand >= _LIMIT:
        significand, exponent = significand // 10, exponent + 1
    if exponent_text:
        exponent += int(max(-1e9, min(float(exponent_text), 1e9)))
    number = float(significand)
    while exponent < -_MAX_EXPONENT and number:
        number, exponent = number / _POWERS[-1], exponent + _MAX_EXPONENT
    if number and exponent < 0:
        number /= _POWERS[-exponent]
    elif number:
        number *= _POWERS[exponent] if exponent <= _MAX_EXPONENT else math.inf
    if number == math.inf:
        raise ValueError("number out of range")
    return -number if text[0] == "-" else number


def scientific_text(mantissa: str, exponent: int) -> str:
    """The text of a double for which `repr` has an exponent: `1e21`, `1e-7`, but `0.00001`."""
    return "0.0000" + mantissa.replace(".", "") if exponent == -5 else f"{mantissa}e{exponent}"


def wrapped(number: int) -> int:
    """The lowest 64 bits of an integer, with a sign."""
    return (number - INT64_MIN) % _LIMIT + INT64_MIN


def power(base: float, exponent: float) -> float:
    """`base` to the power of `exponent`. Of an integer exponent, only the lowest 32 bits count."""
    if isinstance(base, int) and isinstance(exponent, int):
        return pow(base, exponent % (1 << 32), _LIMIT)
    return math.pow(base, exponent)


def overflows(operation: Callable[[Any, Any], Any], left: float, right: float) -> bool:
    """Whether `computed` would wrap around."""
    if not (isinstance(left, int) and isinstance(right, int) and right <= INT64_MAX):
        return False
    if operation is not power:
        return not INT64_MIN <= operation(left, right) <= INT64_MAX
    if not 0 <= right < 1 << 32:
        return True
    return not INT64_MIN <= left ** min(right, 64) <= INT64_MAX


def computed(operation: Callable[[Any, Any], Any], left: float, right: float) -> float | None:
    """The result of an operation, or None if it is not finite. Integers wrap around."""
    if isinstance(left, int) and isinstance(right, int) and right <= INT64_MAX:
        return wrapped(operation(left, right))
    try:
        result: float = operation(float(left), float(right))
    except (OverflowError, ValueError):
        return None
    return result if math.isfinite(result) else None
