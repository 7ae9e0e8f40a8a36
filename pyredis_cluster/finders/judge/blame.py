"""Finds the line to change when two requests should have been one."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.frameworks import DISPATCHERS
from pyredis_cluster.finders.project import SourceLocation

_Path = Sequence[tuple[str, str]]
"""The line and function of each frame, outermost first."""


def call_site_of(first: Caller, second: Caller) -> SourceLocation | None:
    """The project's innermost function that contains two requests, at the line that leads to the first."""
    return _last_common_function(first.path, second.path) or first.place


def line_to_change(first: Caller, second: Caller) -> SourceLocation | None:
    """The call site, or a line of an installed package if a single call of that sends both requests."""
    place = _place_in_package(first, second) or call_site_of(first, second)
    if place is not None and place.function.endswith(DISPATCHERS):
        return second.place  # A framework only calls the project's functions, one after the other.
    return place


def _place_in_package(first: Caller, second: Caller) -> SourceLocation | None:
    """The line of the first request, if one function of a package sends both from different lines."""
    if first.path != second.path:
        return None
    place = _last_common_function(first.in_packages, second.in_packages)
    if place in [SourceLocation(*frame) for frame in second.in_packages]:
        return None  # Both pass the same line, so this is only a wrapper.
    return place


def _last_common_function(first: _Path, second: _Path) -> SourceLocation | None:
    """The innermost function that two call paths share, at its line in the first path."""
    place = None
    for (line, function), (other_line, other_function) in zip(first, second, strict=False):
        if function == other_function:
            place = SourceLocation(line, function)
        if line != other_line:
            break
    return place
