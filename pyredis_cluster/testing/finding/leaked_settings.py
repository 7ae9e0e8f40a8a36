"""Gives a repeated Django test the settings that it had in its first run.

A test that assigns to a setting, instead of using `override_settings`, changes it for all later tests. The
search repeats tests in another order, so they would otherwise pass or fail by chance.
"""

from __future__ import annotations

import sys
from collections.abc import Generator
from typing import Any

import pytest


class LeakedSettings:
    """A pytest plugin that restores the settings to which any test function has assigned.

    All other settings are left alone, because the fixtures that have set them may still be active.
    """

    def __init__(self) -> None:
        self._leaked_names: set[str] = set()
        self._first_values: dict[pytest.Item, dict[str, object]] = {}

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        """If the test has run before, restore its settings."""
        first_values = self._first_values.get(item, {})
        for name in self._leaked_names.intersection(first_values):
            _base_settings()[name] = first_values[name]
            vars(sys.modules["django.conf"].settings).pop(name, None)  # Django's cache

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Save the settings of a test's first run, and note which of them the test changes."""
        before = _base_settings().copy()
        self._first_values.setdefault(item, before)
        yield
        after = _base_settings()
        self._leaked_names.update(name for name, value in before.items() if after.get(name) is not value)


def _base_settings() -> dict[str, object]:
    """Return the live settings from Django's settings module, below any `override_settings`; or none."""
    conf = sys.modules.get("django.conf")
    if conf is None:
        return {}
    settings = getattr(conf.settings, "_wrapped", None)
    while isinstance(settings, conf.UserSettingsHolder):
        settings = settings.default_settings
    return vars(settings) if isinstance(settings, conf.Settings) else {}
