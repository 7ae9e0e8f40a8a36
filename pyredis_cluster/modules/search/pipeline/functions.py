"""The functions of APPLY and FILTER. One whose argument makes no sense mostly returns null or NaN."""

from __future__ import annotations

import calendar
import math
import re
from collections.abc import Callable
from typing import Final, NamedTuple

from pyredis_cluster.keyspace.geohash import distance_m
from pyredis_cluster.modules.search.pipeline.dates import Date, date_of, formatted_date, parsed_date
from pyredis_cluster.modules.search.pipeline.values import Value, number_of, plain, text_of
from pyredis_cluster.protocol.errors import CommandError

MAX_FORMATTED_BYTES: Final = 16 << 20


class Function(NamedTuple):
    """A function with the fewest and most arguments that it takes."""

    call: Callable[..., Value]
    fewest: int = 1
    most: int = 1


def _text(value: Value, function: str, position: int = 0) -> bytes:
    value = plain(value)
    if not isinstance(value, bytes):
        kind = 1 if isinstance(value, float) else 4 if value is None else 6
        raise CommandError(
            f"Invalid type ({kind}) for argument {position} in function '{function}'. "
            "VALIDATE_ARG__STRING(v, 0) was false."
        )
    return value


def _numeric(function: Callable[[float], float], at_zero: float | None = None) -> Function:
    def call(value: Value) -> Value:
        number = number_of(value)
        if number == 0 and at_zero is not None:
            return at_zero
        try:
            return math.nan if number is None else float(function(number))
        except OverflowError:
            return math.copysign(math.inf, number or 0)
        except ValueError:
            return math.nan

    return Function(call)


def _of_date(function: Callable[[Date, int], int]) -> Function:
    def call(value: Value) -> Value:
        seconds = number_of(value)
        date = date_of(seconds) if seconds is not None and seconds >= 0 else None
        return None if date is None or seconds is None else float(function(date, int(seconds)))

    return Function(call)


def _cased(function: Callable[[bytes], bytes]) -> Function:
    return Function(lambda value: function(text) if isinstance(text := plain(value), bytes) else None)


def _substring(value: Value, offset: Value, length: Value) -> Value:
    text, start, count = _text(value, "substr"), number_of(offset), number_of(length)
    if start is None or count is None or not math.isfinite(start + count):
        raise CommandError("Invalid type for substr. Expected number")
    first = max(int(start) + len(text), 0) if start < 0 else int(start)
    return text[first : max(len(text) + int(count), 0) if count < 0 else first + int(count)]


def _format(template: Value, *values: Value) -> Value:
    if sum(len(text_of(each)) for each in (template, *values)) > MAX_FORMATTED_BYTES:
        raise CommandError(f"The arguments of format are limited to {MAX_FORMATTED_BYTES} bytes")
    left = iter(values)

    def filled(found: re.Match[bytes]) -> bytes:
        if found[1] == b"%":
            return b"%"
        if not found[1]:
            raise CommandError("Bad format string!")
        for value in left:
            if found[1] != b"s":
                raise CommandError("Unknown format specifier passed")
            return b"(null)" if plain(value) is None else text_of(value)
        raise CommandError("Not enough arguments for format")

    return re.sub(rb"(?s)%(.?)", filled, _text(template, "format"))


def _split(value: Value, separators: Value = b",", stripped: Value = b" ") -> Value:
    text, cuts = _text(value, "split"), _text(separators, "split", 1)
    pieces = re.split(b"[%b]" % re.escape(cuts), text) if cuts else [text]
    return [piece for each in pieces if (piece := each.strip(_text(stripped, "split", 2)))]


def _contains(value: Value, part: Value) -> Value:
    text, wanted = _text(value, "contains"), _text(part, "contains", 1)
    count, at = 0, -1
    while (at := text.find(wanted, at + 1)) >= 0:  # Occurrences may overlap.
        count += 1
    return float(count)


def _starts_with(value: Value, start: Value) -> Value:
    return float(_text(value, "startswith").startswith(_text(start, "startswith", 1)))


def _to_number(value: Value) -> Value:
    number = number_of(value)
    if number is None:
        raise CommandError(b"to_number: cannot convert string '%b'" % text_of(value))
    return number


def _format_time(value: Value, template: Value = b"%FT%TZ") -> Value:
    seconds = number_of(value)
    date = None if seconds is None else date_of(seconds)
    return None if date is None else formatted_date(date, _text(template, "timefmt", 1))


def _geo_distance(*values: Value) -> Value:
    """Each of the two points is a text with both coordinates, or two numbers."""
    parts: list[Value] = []
    for value in values:
        parts += re.split(rb"[ ,]+", text) if isinstance(text := plain(value), bytes) else [value]
    numbers = [number for number in map(number_of, parts) if number is not None and math.isfinite(number)]
    if len(parts) != 4 or len(numbers) != 4 or max(abs(numbers[1]), abs(numbers[3])) > 90:
        return math.nan
    return round(distance_m(*numbers), 2)


FUNCTIONS: Final = {
    b"abs": _numeric(abs),
    b"ceil": _numeric(math.ceil),
    b"floor": _numeric(math.floor),
    b"sqrt": _numeric(math.sqrt),
    b"exp": _numeric(math.exp),
    b"log": _numeric(math.log, -math.inf),
    b"log2": _numeric(math.log2, -math.inf),
    b"upper": _cased(bytes.upper),
    b"lower": _cased(bytes.lower),
    b"strlen": Function(lambda value: float(len(_text(value, "strlen")))),
    b"substr": Function(_substring, 3, 3),
    b"format": Function(_format, 1, 1000),
    b"split": Function(_split, 1, 3),
    b"contains": Function(_contains, 2, 2),
    b"startswith": Function(_starts_with, 2, 2),
    b"to_number": Function(_to_number),
    b"to_str": Function(text_of),
    b"timefmt": Function(_format_time, 1, 2),
    b"parsetime": Function(
        lambda text, form: parsed_date(_text(text, "parsetime"), _text(form, "parsetime", 1)), 2, 2
    ),
    b"minute": _of_date(lambda _, seconds: seconds - seconds % 60),
    b"hour": _of_date(lambda _, seconds: seconds - seconds % 3600),
    b"day": _of_date(lambda _, seconds: seconds - seconds % 86400),
    b"month": _of_date(lambda date, _: calendar.timegm((date.year, date.month, 1, 0, 0, 0))),
    b"dayofweek": _of_date(lambda date, _: date.isoweekday() % 7),
    b"dayofmonth": _of_date(lambda date, _: date.day),
    b"dayofyear": _of_date(lambda date, _: date.timetuple().tm_yday - 1),
    b"monthofyear": _of_date(lambda date, _: date.month - 1),
    b"year": _of_date(lambda date, _: date.year),
    b"geodistance": Function(_geo_distance, 2, 4),
}
"""By name. `exists`, `case` and `matched_terms` need more than values, and are in `expressions.py`."""
