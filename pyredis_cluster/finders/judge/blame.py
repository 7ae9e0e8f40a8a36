"""Finds the line to change when two requests should have been one."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.frameworks import DISPATCHERS
from pyredis_cluster.finders.project import Place


def call_site_of(first: Caller, second: Caller) -> Place | None:
    """The project's innermost function that contains two requests, at the line that leads to the first."""
    return _fork_of(first.path, second.path) or first.place


def line_to_change(first: Caller, second: Caller) -> Place | None:
    """The same line, or the one in an installed package if a single call of that sends both requests."""
    place, inner = call_site_of(first, second), _fork_of(first.in_packages, second.in_packages)
    if first.path == second.path and inner and inner not in map(tuple, second.in_packages):
        place = inner
    return second.place if place and place.function.endswith(DISPATCHERS) else place


def _fork_of(first: Sequence[tuple[str, str]], second: Sequence[tuple[str, str]]) -> Place | None:
    place = None
    for (line, function), (other_line, other) in zip(first, second, strict=False):
        if function == other:
            place = Place(line, function)
        if line != other_line:
            break
    return place
