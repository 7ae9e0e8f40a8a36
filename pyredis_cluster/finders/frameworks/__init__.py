"""Adapters that let the bug search read the results of test clients, and overlap their requests.

An adapter is used only if the tests have imported its framework.
"""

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

_ADAPTERS: Final = (Aiohttp(), Celery(), Click(), Django(), Flask(), Httpx())
TRANSPARENT: Final = frozenset(name for framework in _ADAPTERS for name in framework.transparent)
DISPATCHERS: Final = tuple(name for framework in _ADAPTERS for name in framework.dispatchers)


def imported_frameworks() -> list[Framework]:
    """Return the adapter of each framework that the tests have imported."""
    return [framework for framework in _ADAPTERS if any(name in sys.modules for name in framework.packages)]


def read_outcome(result: object) -> CallOutcome:
    """Convert a call's result, such as an HTTP response, to a value that can be compared between runs.

    Return that value, and the application's exception if a framework has caught one and stored it in the
    result.
    """
    for framework in imported_frameworks():
        if framework.is_instance(result, framework.result_class):
            return framework.read_outcome(result)
    return freeze_value(result), None


def copy_if_test_client(argument: Any, *, blocks_loop: bool) -> Any:
    """Return a copy of a test client that can be used concurrently with it. Return other values as is.

    `blocks_loop` says that the application uses a blocking Redis client inside its event loop.
    """
    for framework in imported_frameworks():
        if framework.is_instance(argument, framework.client_class):
            return framework.copy_client(argument, blocks_loop=blocks_loop)
    return argument
