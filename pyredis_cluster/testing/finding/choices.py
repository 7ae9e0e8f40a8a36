"""Reads the options of pytest for the bug finders. Each function raises UsageError for a wrong value."""

from __future__ import annotations

import pkgutil
import sys
from functools import cached_property
from typing import Any

import pytest

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.faults import SEARCH_KINDS, split_kinds
from pyredis_cluster.finders.names import NAMES
from pyredis_cluster.finders.plan.choice import Choice
from pyredis_cluster.finders.points import Point, parse_point
from pyredis_cluster.finders.record.failures import AllowedErrors
from pyredis_cluster.testing.finding.options import is_search
from pyredis_cluster.testing.fixtures.ini_values import configured_path, option_path, text_of


class FaultOptions:
    """The options `--redis-fault-…`. `overrides` has the fields of `choice` that were given, but `kinds`."""

    def __init__(self, config: pytest.Config) -> None:
        option = self._option = config.option
        given = {
            "budget": option.redis_fault_budget,
            "seed": option.redis_fault_seed,
            "outage_s": option.redis_fault_outage,
            "timeout_s": option.redis_fault_timeout,
        }
        self.overrides: dict[str, Any] = {name: value for name, value in given.items() if value is not None}
        self.kinds = split_kinds(option.redis_fault_kinds or "")
        self._allowed_names: str | None = option.redis_fault_allow_errors
        try:
            self.choice = Choice(
                [kind for kind in self.kinds if kind not in SEARCH_KINDS * is_search(config)],
                **self.overrides,
            )
            self.replayed: Point | None = (
                parse_point(option.redis_fault_at) if option.redis_fault_at else None
            )
        except ValueError as error:
            raise pytest.UsageError(f"--redis-fault-...: {error}") from None

    @cached_property
    def allowed_errors(self) -> AllowedErrors:
        """The default for `allow_errors`. This imports the user's modules, so read it after collection."""
        names = self._allowed_names
        return (
            names == "client"
            if names in (None, "client")
            else tuple(map(_class_of, str(names).replace(",", " ").split()))
        )


def _class_of(name: str) -> type[BaseException]:
    try:
        found = pkgutil.resolve_name(name if "." in name else f"builtins.{name}")
    except (ValueError, ImportError, AttributeError):
        found = None
    if not (isinstance(found, type) and issubclass(found, BaseException)):
        raise pytest.UsageError(
            f"--redis-fault-allow-errors: {name!r} is not an exception class, such as redis.RedisError"
        )
    return found


def fakeredis_hint(config: pytest.Config) -> list[str]:
    """A line for a run in which no request has reached our servers, if fakeredis may be the reason."""
    is_used = "fakeredis" in sys.modules and not config.option.redis_replace_fakeredis
    return ["The tests import fakeredis: add --redis-replace-fakeredis to run them on our server."] * is_used


def baseline_of(config: pytest.Config) -> Baseline:
    """The baseline that the command line or the ini file names."""
    given, in_ini = config.option.redis_baseline, text_of(config, "redis_baseline")
    path = option_path(config, given) if given else configured_path(config, in_ini) if in_ini else None
    try:
        updates = config.option.redis_baseline_update
        return Baseline(path, NAMES, updates=updates, update_option="--redis-baseline-update")
    except ValueError as error:
        raise pytest.UsageError(str(error)) from None
