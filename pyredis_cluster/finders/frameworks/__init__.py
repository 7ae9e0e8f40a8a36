"""What the search knows about frameworks and their test clients. Only those that the tests import matter."""

from __future__ import annotations

import sys
from typing import Any, Final

from pyredis_cluster.finders.frameworks.aiohttp import Aiohttp
from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework
from pyredis_cluster.finders.frameworks.celery import Celery
from pyredis_cluster.finders.frameworks.click import Click
from pyredis_cluster.finders.frameworks.django import Django
from pyredis_cluster.finders.frameworks.flask import Flask
from pyredis_cluster.finders.frameworks.httpx import Httpx
from pyredis_cluster.finders.values import freeze_value

_ALL: Final = (Aiohttp(), Celery(), Click(), Django(), Flask(), Httpx())
TRANSPARENT: Final = frozenset(name for framework in _ALL for name in framework.transparent)
DISPATCHERS: Final = tuple(name for framework in _ALL for name in framework.dispatchers)


def imported_frameworks() -> list[Framework]:
    """Return the frameworks that have been imported."""
    return [framework for framework in _ALL if any(name in sys.modules for name in framework.packages)]


def read_outcome(result: object) -> CallOutcome:
    """Return the value of a call's result, and any exception that a framework has caught in that call."""
    for framework in imported_frameworks():
        if framework.is_instance(result, framework.result_class):
            return framework.read_outcome(result)
    return freeze_value(result), None


def copy_if_test_client(argument: Any, *, blocks_loop: bool) -> Any:
    """Copy a test client so that it can run beside the original. Return any other value as it is."""
    for framework in imported_frameworks():
        if framework.is_instance(argument, framework.client_class):
            return framework.copy_client(argument, blocks_loop=blocks_loop)
    return argument
