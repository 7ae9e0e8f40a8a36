"""Small applications with a planted bug, each with a mended twin. `test_planted.py` runs them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Planted:
    """A scenario that passes with both `bug` and `twin` on one undisturbed server.

    It is called with the servers and one of the two. `found_by` is a rule of the cluster check or a kind of
    fault. `given` are requests that fill the servers first, and `fixture` names the servers for faults.
    """

    scenario: Callable
    found_by: str
    bug: object
    twin: object
    given: tuple[str, ...]
    fixture: str


def planted(found_by, bug, twin, *given, fixture="redis_cluster"):
    """A decorator that makes a `Planted` of a scenario."""
    return lambda scenario: Planted(scenario, found_by, bug, twin, given, fixture)


def kept_by(servers):
    """A dictionary for the state of a client that lives as long as a fixture would."""
    return vars(servers).setdefault("_planted", {})
