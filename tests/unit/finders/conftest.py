"""Runs `pytest --redis-find-bugs` on a small project."""

import contextlib
import json
import textwrap

import pytest

from pyredis_cluster.testing.finding import search_hooks

OPTIONS = ("-q", "-W", "error", "-p", "pyredis_cluster.testing.plugin", "--redis-find-bugs-json=bugs.json")
BREAKS = "--redis-fault-kinds=lost_request,lost_reply"
IMPORTS = "import asyncio, contextlib, itertools, logging, threading, time, unittest\nimport pytest, redis\n"
HEAD = f"""{IMPORTS}PAUSES = redis.backoff.ConstantBackoff(1)
NO_RETRY = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
RETRY = dict(retry=redis.retry.Retry(PAUSES, 3), retry_on_error=[redis.ConnectionError])

@pytest.fixture
def plain(redis_server):
    return redis_server.client(retry=NO_RETRY)

@pytest.fixture
def retrying(redis_server):
    return redis_server.client(**RETRY)
"""


@pytest.fixture
def search(pytester, monkeypatch):
    """Returns the JSON report, with pytest's `result`, and the `rules` and `outcomes` of the findings."""

    def run(suite, *options, app=""):
        suite = HEAD + textwrap.dedent(suite) + "\nimport app"
        pytester.makepyfile(test_shop=suite, app=IMPORTS + textwrap.dedent(app))
        result = pytester.runpytest_inprocess(*OPTIONS, BREAKS, *options, no_reraise_ctrlc=True)
        report = json.loads((pytester.path / "bugs.json").read_text())
        lists = {f"{name}s": [each[name] for each in report["findings"]] for name in ("rule", "outcome")}
        return report | lists | {"result": result}

    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(search_hooks, "pause_coverage", contextlib.nullcontext)  # Ours must include it.
    return run
