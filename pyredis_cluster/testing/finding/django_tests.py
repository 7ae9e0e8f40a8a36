"""Recognizes the tests after which Django empties its database."""

from __future__ import annotations

import sys

import pytest


def flushes_database(item: pytest.Item) -> bool:
    """Whether this is a transactional test of Django or pytest-django, which commits its writes."""
    matched_runs = sys.modules.get("django.test.testcases")
    if matched_runs is None:
        return False
    kind = getattr(item, "cls", None)
    if kind is not None and issubclass(kind, matched_runs.TransactionTestCase):
        return not issubclass(kind, matched_runs.TestCase)
    if not {"transactional_db", "live_server"}.isdisjoint(getattr(item, "fixturenames", ())):
        return True
    marker = item.get_closest_marker("django_db")
    if marker is None:
        return False
    return any([*marker.args[:2], marker.kwargs.get("transaction"), marker.kwargs.get("reset_sequences")])
