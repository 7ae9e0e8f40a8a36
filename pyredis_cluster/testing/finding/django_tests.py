"""Recognizes the tests after which Django empties its database."""

from __future__ import annotations

import sys

import pytest


def flushes_database(item: pytest.Item) -> bool:
    """Return whether Django empties its database after this test.

    It does so after transactional tests of Django and pytest-django, because they commit their writes.
    """
    testcases = sys.modules.get("django.test.testcases")
    if testcases is None:
        return False
    test_class = getattr(item, "cls", None)
    if test_class is not None and issubclass(test_class, testcases.TransactionTestCase):
        return not issubclass(test_class, testcases.TestCase)
    fixtures = getattr(item, "fixturenames", ())
    if "transactional_db" in fixtures or "live_server" in fixtures:
        return True
    marker = item.get_closest_marker("django_db")
    if marker is None:
        return False
    flushing_options = ("transaction", "reset_sequences")  # These are also its first positional arguments.
    if any(marker.args[: len(flushing_options)]):
        return True
    return any(marker.kwargs.get(name) for name in flushing_options)
