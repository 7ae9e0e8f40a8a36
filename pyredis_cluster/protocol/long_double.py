"""The arithmetic of INCRBYFLOAT and HINCRBYFLOAT: x86's 80-bit `long double`, computed with fractions.

A finite number is a `Fraction` that fits the format: 64 bits of significand, and an absolute value below
2**16384. An infinite one is a `float`. Every operation rounds to nearest, ties to even.

The steps of an operation use pairs of integers, because arithmetic with `Fraction` is much slower.
"""

from __future__ import annotations

import re
from decimal import Context, Decimal, InvalidOperation
from fractions import Fraction
from math import inf

from pyredis_cluster.protocol.errors import NOT_A_FLOAT, CommandError

LongDouble = Fraction | float
_Ratio = tuple[int, int]
"""A numerator and a positive denominator, which may have common factors."""

_SIGNIFICAND_BITS = 64
_LEAST_EXPONENT = -16445
_MOST_EXPONENT = 16384
_MAX_TEXT_BYTES = 5 * 1024
_FRACTION_DIGITS = 17
# Longer integers are converted to text in parts, because Python refuses to convert very long ones at once.
_DIGITS_AT_ONCE = 4000
_PART = 10**_DIGITS_AT_ONCE
_FRACTION_SCALE = 10**_FRACTION_DIGITS

LARGEST = Fraction((1 << _SIGNIFICAND_BITS) - 1 << _MOST_EXPONENT - _SIGNIFICAND_BITS)
"""The highest finite number."""

_DECIMAL = re.compile(rb"[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?")
_HEXADECIMAL = re.compile(rb"([+-]?)0x([0-9a-f]*)(?:\.([0-9a-f]*))?(?:p([+-]?[0-9]+))?", re.I)
_INFINITY = re.compile(rb"[+-]?inf(?:inity)?", re.I)


def long_double(text: bytes, error: str = NOT_A_FLOAT) -> LongDouble:
    """Parse a number like C's strtold. Raises `error` if `text` contains anything else.

    NaN is refused, and so are numbers that are too large or too small for the format. `inf` is accepted.
    """
    if not text or len(text) >= _MAX_TEXT_BYTES:
        raise CommandError(error)
    if _DECIMAL.fullmatch(text):
        exact = _decimal(text)
    elif _INFINITY.fullmatch(text):
        return float(text)
    else:
        exact = _hexadecimal(text)
    if exact is None:
        raise CommandError(error)
    number = _rounded(*exact)
    if isinstance(number, float) or (exact[0] and not number):
        raise CommandError(error)
    return number


def add(left: LongDouble, right: LongDouble) -> Fraction | None:
    """The rounded sum, None if it is not finite."""
    total = rounded_sum(left, right)
    return None if isinstance(total, float) else total


def rounded_sum(left: LongDouble, right: LongDouble) -> LongDouble:
    """The rounded sum, which may be infinite or NaN."""
    if isinstance(left, float) or isinstance(right, float):
        return sum(each for each in (left, right) if isinstance(each, float))
    left_numerator, left_denominator = left.as_integer_ratio()
    right_numerator, right_denominator = right.as_integer_ratio()
    numerator = left_numerator * right_denominator + right_numerator * left_denominator
    return _rounded(numerator, left_denominator * right_denominator)


def format_significant(number: LongDouble) -> bytes:
    """Format a number like C's `%.17Lg`."""
    if isinstance(number, float):
        return b"%g" % number
    context = Context(prec=_FRACTION_DIGITS)
    digits = context.normalize(context.divide(number.numerator, number.denominator))
    exponent = digits.adjusted()
    if -4 <= exponent < _FRACTION_DIGITS:
        return f"{digits:f}".encode()
    return f"{context.scaleb(digits, -exponent):f}e{exponent:+03d}".encode()


def format_long_double(number: Fraction) -> bytes:
    """Format a number like C's `%.17Lf`, without zeros at the end of the fraction."""
    numerator, denominator = number.as_integer_ratio()
    scaled = _nearest(abs(numerator) * _FRACTION_SCALE, denominator)
    whole, fraction = divmod(scaled, _FRACTION_SCALE)
    text = _decimal_digits(whole)
    if fraction:
        text += (b".%0*d" % (_FRACTION_DIGITS, fraction)).rstrip(b"0")
    return b"-" + text if numerator < 0 and scaled else text


def _decimal(text: bytes) -> _Ratio | None:
    try:
        number = Decimal(text.decode("ascii"))
    except InvalidOperation:  # The exponent has too many digits. Only a zero is still in range.
        digits = text.lower().partition(b"e")[0]
        return None if digits.strip(b"+-.0") else (0, 1)
    if not number:
        return 0, 1
    # Outside of this range the format cannot hold the number, and computing it would take very long.
    if not -5100 < number.adjusted() < 5000:
        return None
    return number.as_integer_ratio()


def _hexadecimal(text: bytes) -> _Ratio | None:
    match = _HEXADECIMAL.fullmatch(text)
    if match is None:
        return None
    sign, whole, fraction, power = (group or b"" for group in match.groups())
    if not whole + fraction:
        return None
    digits = int(whole + fraction, 16)
    if digits == 0:
        return 0, 1
    if len(power) > 6:
        return None
    exponent = int(power or b"0") - 4 * len(fraction)
    if abs(exponent) > 2 * _MOST_EXPONENT + 4 * len(text):
        return None
    if sign == b"-":
        digits = -digits
    return (digits << exponent, 1) if exponent >= 0 else (digits, 1 << -exponent)


def _rounded(numerator: int, denominator: int) -> LongDouble:
    """The nearest number to a quotient that the format can hold, infinity if it is out of range."""
    # The value of the last bit of the significand is 2**unit. The lengths may give one bit too many.
    unit = numerator.bit_length() - denominator.bit_length() - _SIGNIFICAND_BITS
    if unit < _LEAST_EXPONENT:
        unit = _LEAST_EXPONENT
    if unit >= 0:
        denominator <<= unit
    else:
        numerator <<= -unit
    if abs(numerator) >> _SIGNIFICAND_BITS >= denominator:
        denominator <<= 1
        unit += 1
    significand = _nearest(numerator, denominator)
    if significand.bit_length() + unit > _MOST_EXPONENT:
        return inf if significand > 0 else -inf
    return Fraction(significand << unit) if unit >= 0 else Fraction(significand, 1 << -unit)


def _nearest(numerator: int, denominator: int) -> int:
    quotient, rest = divmod(numerator, denominator)
    if 2 * rest > denominator or (2 * rest == denominator and quotient & 1):
        quotient += 1
    return quotient


def _decimal_digits(number: int) -> bytes:
    last_parts = b""
    while number >= _PART:
        number, rest = divmod(number, _PART)
        last_parts = b"%0*d%b" % (_DIGITS_AT_ONCE, rest, last_parts)
    return b"%d%b" % (number, last_parts)
