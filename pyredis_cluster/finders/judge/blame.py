"""Finds the line to report when two requests should have been one atomic operation."""

from __future__ import annotations

from pyredis_cluster.finders.callers import Caller, last_common_function
from pyredis_cluster.finders.frameworks import DISPATCHERS
from pyredis_cluster.finders.project import SourceLocation


def common_call_site(first: Caller, second: Caller) -> SourceLocation | None:
    """Return the innermost project function that leads to both requests, at its line for the first.

    If there is no such function, return the call site of the first request.
    """
    return last_common_function(first.path, second.path) or first.location


def line_to_change(first: Caller, second: Caller) -> SourceLocation | None:
    """Return the line to report when two requests should have been one atomic operation.

    If one function of an installed package sends both, the line is in that package. Otherwise, it is in the
    innermost project function that leads to both.
    """
    location = _location_in_package(first, second) or common_call_site(first, second)
    if location is not None and location.function.endswith(DISPATCHERS):
        return second.location  # A framework only calls the project's functions, one after the other.
    return location


def _location_in_package(first: Caller, second: Caller) -> SourceLocation | None:
    """Return the first request's line in an installed package, if one function there sends both requests.

    Return None if both come from the same line of that function, or from different lines of the project.
    """
    if first.path != second.path:
        return None
    location = last_common_function(first.in_packages, second.in_packages)
    if location in [SourceLocation(*frame) for frame in second.in_packages]:
        return None  # Both pass the same line, so this is only a wrapper.
    return location
