"""Keeps a fixture that fails in one repeated run from failing in all later runs."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest

from pyredis_cluster.finders.record.failures import TookTooLong


def _is_broken(fixture: Any) -> bool:
    """Whether pytest would refuse to set the fixture up again."""
    if fixture.cached_result is None:
        return bool(fixture._finalizers)  # An exception in a hook has ended its setup halfway.
    _, _, error = fixture.cached_result
    return error is not None  # pytest raises it again until the fixture's scope ends.


def repair_fixtures(item: pytest.Item, fixtures: list[Any]) -> None:
    """Finish the teardown of a failed run, and let pytest forget the failed setups among its `fixtures`."""
    for clean_up in _clean_ups(item, fixtures):
        with contextlib.suppress(Exception, TookTooLong, pytest.fail.Exception, pytest.skip.Exception):
            clean_up()


def _clean_ups(item: pytest.Item, fixtures: list[Any]) -> Iterator[Callable[[], object]]:
    state: Any = item.session._setupstate
    yield partial(state.teardown_exact, item.parent)
    for node, (_, error) in list(state.stack.items()):
        if error is not None:
            yield partial(state.teardown_exact, node.parent)
    for fixture in filter(_is_broken, fixtures):
        while fixture._finalizers:
            yield fixture._finalizers.pop()
        fixture.cached_result = None
