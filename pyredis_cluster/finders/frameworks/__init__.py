"""What the search knows about frameworks and their test clients. Only those that the tests import matter."""

from __future__ import annotations

import sys
from typing import Any, Final

from pyredis_cluster.finders.frameworks.aiohttp import Aiohttp
from pyredis_cluster.finders.frameworks.base import Framework, Outcome
from pyredis_cluster.finders.frameworks.celery import Celery
from pyredis_cluster.finders.frameworks.click import Click
from pyredis_cluster.finders.frameworks.django import Django
from pyredis_cluster.finders.frameworks.flask import Flask
from pyredis_cluster.finders.frameworks.httpx import Httpx
from pyredis_cluster.finders.values import value_of

_ALL: Final = (Aiohttp(), Celery(), Click(), Django(), Flask(), Httpx())
TRANSPARENT: Final = frozenset(name for framework in _ALL for name in framework.transparent)
DISPATCHERS: Final = tuple(name for framework in _ALL for name in framework.dispatchers)


def in_use() -> list[Framework]:
    """The frameworks that have been imported."""
    return [framework for framework in _ALL if any(name in sys.modules for name in framework.packages)]


def outcome_of(result: object) -> Outcome:
    """The value of a call's result, and any exception that a framework has caught in that call."""
    for framework in in_use():
        if framework.defines(result, framework.result_class):
            return framework.outcome_of(result)
    return value_of(result), None


def own_copy(argument: Any, *, blocks_loop: bool) -> Any:
    """A copy of a test client that can run beside the original. Any other argument is returned as it is."""
    for framework in in_use():
        if framework.defines(argument, framework.client_class):
            return framework.copy_client(argument, blocks_loop=blocks_loop)
    return argument
