"""Dates in UTC, for the functions of expressions. Nothing here reads a clock."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import Final

Date = datetime

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_SHORTHANDS: Final = {"%F": "%Y-%m-%d", "%T": "%H:%M:%S", "%D": "%m/%d/%y", "%R": "%H:%M"}
"""Python has these only where the C library has them, and never for parsing."""


def date_of(seconds: float) -> Date | None:
    """The date at a Unix time; None beyond the year 9999."""
    try:
        return _EPOCH + timedelta(seconds=int(seconds))
    except (OverflowError, ValueError):
        return None


def formatted_date(date: Date, template: bytes) -> bytes | None:
    """A date as strftime writes it; None for an invalid template."""
    try:
        return date.strftime(_spelled_out(template)).encode()
    except ValueError:
        return None


def parsed_date(text: bytes, template: bytes) -> float | None:
    """The Unix time in a text, as strptime reads it; None if it does not fit the template."""
    try:
        date = datetime.strptime(text.decode(), _spelled_out(template))
    except (ValueError, re.error):
        return None
    return (date.replace(tzinfo=UTC) - _EPOCH).total_seconds()


def _spelled_out(template: bytes) -> str:
    return re.sub("%.", lambda found: _SHORTHANDS.get(found[0], found[0]), template.decode())
