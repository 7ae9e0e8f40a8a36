"""Dates in UTC, written and read on any system as the C library of Linux does. No clock is read."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from pyredis_cluster.protocol.errors import CommandError

_DAY_S: Final = 86_400
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_ERA_YEARS, _ERA_S = 400, 146_097 * _DAY_S
"""The calendar repeats itself after an era. Python's years end at 9999, which milliseconds exceed."""
_LATEST_S: Final = 2**55
MAX_DATE_BYTES: Final = 1023
"""The longest text that the real module writes, and here the longest template, too."""
_MONTHS: Final = (
    b"January February March April May June July August September October November December".split()
)
_DAYS: Final = b"Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split()
_SHORTHANDS: Final = {
    b"%F": b"%Y-%m-%d",
    b"%T": b"%H:%M:%S",
    b"%X": b"%H:%M:%S",
    b"%D": b"%m/%d/%y",
    b"%x": b"%m/%d/%y",
    b"%R": b"%H:%M",
    b"%r": b"%I:%M:%S %p",
    b"%c": b"%a %b %e %H:%M:%S %Y",
    b"%h": b"%b",
    b"%n": b"\n",
    b"%t": b"\t",
}
_DIRECTIVE: Final = re.compile(rb"%([-_0^]?)(.)", re.DOTALL)
_NUMBERS: Final = {
    b"Y": (0, 9999),
    b"y": (0, 99),
    b"m": (1, 12),
    b"d": (1, 31),
    b"j": (1, 366),
    b"H": (0, 23),
    b"I": (1, 12),
    b"M": (0, 59),
    b"S": (0, 61),
    b"u": (1, 7),
    b"w": (0, 6),
}
_PADDED: Final = {b"e": b"d", b"k": b"H", b"l": b"I"}
"""The directives that are padded with a space, and their twins with a zero."""
_PATTERNS: Final = {
    b"b": b"|".join([b"%b|%b" % (name, name[:3]) for name in _MONTHS]),
    b"a": b"|".join([b"%b|%b" % (name, name[:3]) for name in _DAYS]),
    b"p": b"AM|PM",
    b"s": rb"\d{1,16}(?!\d)",
    b"z": rb"\s*(?:Z|[-+]\d\d(?::?[0-5]\d)?)",  # The real module reads the zone, but does not apply it.
    b"Z": rb"\s*\S*",
    b"%": b"%",
}


class Date(NamedTuple):
    """A Unix time and its year. `moment` is the same day and time in the era that begins with 1970."""

    seconds: int
    year: int
    moment: datetime

    @property
    def day_of_year(self) -> int:
        """From 0."""
        return self.moment.timetuple().tm_yday - 1

    @property
    def midnight(self) -> int:
        """The start of the day. As for Search 2.10.5, every fourth year is a leap year, 2100 too."""
        return ((self.year - 1970) * 365 + (self.year - 1969) // 4 + self.day_of_year) * _DAY_S


def date_of(seconds: float) -> Date | None:
    """The date at a Unix time; None if that is more than a billion years away."""
    if not abs(seconds) < _LATEST_S:
        return None
    eras, rest = divmod(int(seconds), _ERA_S)
    moment = _EPOCH + timedelta(seconds=rest)
    return Date(int(seconds), moment.year + eras * _ERA_YEARS, moment)


def formatted_date(date: Date, template: bytes) -> bytes | None:
    """A date as strftime writes it; None if that is empty or too long."""
    moment = date.moment
    month, day = _MONTHS[moment.month - 1], _DAYS[moment.weekday()]
    texts = {b"B": month, b"b": month[:3], b"A": day, b"a": day[:3], b"Z": b"GMT", b"z": b"+0000", b"%": b"%"}
    texts |= {b"p": b"PM", b"P": b"pm"} if moment.hour >= 12 else {b"p": b"AM", b"P": b"am"}
    year_of_week = date.year + moment.isocalendar().year - moment.year
    numbers = {b"s": date.seconds, b"Y": date.year, b"C": date.year // 100, b"G": year_of_week}
    texts |= {letter: b"%d" % number for letter, number in numbers.items()}

    def written(found: re.Match[bytes]) -> bytes:
        flag, letter = found[1] or b"_" * (found[2] in _PADDED), _PADDED.get(found[2], found[2])
        if letter in texts:
            return texts[letter].upper() if flag == b"^" else texts[letter]
        if letter not in _NUMBERS and letter not in b"UVWg":
            return found[0]
        digits = moment.strftime("%" + letter.decode()).encode()
        return digits if flag in b"0^" else (b"%d" % int(digits)).rjust(len(digits) * (flag == b"_"))

    text = _DIRECTIVE.sub(written, _spelled_out(template))
    return text if 0 < len(text) <= MAX_DATE_BYTES else None


def parsed_date(text: bytes, template: bytes) -> float | None:
    """The Unix time at the start of a text, as strptime reads it; None if it does not fit the template."""
    parts: dict[bytes, bytes] = {}
    at = 0
    for step in re.finditer(rb"(?s)%[-_0^]?(.?)|.", _spelled_out(template)):
        letter = step[1] and (_PADDED | {b"B": b"b", b"A": b"a"}).get(step[1], step[1])
        if letter is None:
            pattern = rb"\s*" if step[0].isspace() else re.escape(step[0])
        else:
            pattern = rb"\s*\d{1,4}" if letter in _NUMBERS else b"(?i:%b)" % _PATTERNS.get(letter, b"(?!)")
        if not (found := re.compile(pattern).match(text, at)):
            return None
        value = _digits(found[0], *_NUMBERS[letter]) if letter in _NUMBERS else found[0]
        if value is None:
            return None
        parts[letter] = value
        at += len(value)
    return _time_of(parts)


def _digits(text: bytes, lowest: int, highest: int) -> bytes | None:
    """The start of `text` with as many digits as a number up to `highest` can have, if that is in range."""
    first = end = len(text) - len(text.lstrip())
    while end < min(len(text), first + len(str(highest))) and int(text[first:end] or 0) * 10 <= highest:
        end += 1
    return text[:end] if lowest <= int(text[:end]) <= highest else None


def _time_of(parts: dict[bytes, bytes]) -> float:
    """Without these parts, it is the day 0 of January 1900."""
    if b"s" in parts:
        return float(parts[b"s"])
    numbers = {letter: int(text) for letter, text in parts.items() if letter in _NUMBERS}
    year = numbers.get(b"Y", 1969 + (numbers[b"y"] - 69) % 100 if b"y" in numbers else 1900)
    names = [name[:3] for name in _MONTHS]
    month = names.index(parts[b"b"][:3].title()) + 1 if b"b" in parts else numbers.get(b"m", 1)
    hour = numbers.get(b"H", 0)
    if b"I" in numbers:
        hour = numbers[b"I"] % 12 + 12 * (parts.get(b"p", b"").upper() == b"PM")
    days = numbers.get(b"d", numbers.get(b"j", 0) if month == 1 else 0) - 1
    eras, year = divmod(year - 1970, _ERA_YEARS)
    start = datetime(1970 + year, month, 1, hour, numbers.get(b"M", 0), tzinfo=UTC).timestamp()
    return start + eras * _ERA_S + days * _DAY_S + numbers.get(b"S", 0)


def _spelled_out(template: bytes) -> bytes:
    if len(template) > MAX_DATE_BYTES:
        raise CommandError(f"The format of a date is limited to {MAX_DATE_BYTES} bytes")
    return _DIRECTIVE.sub(lambda found: _SHORTHANDS.get(found[0], found[0]), template)
