"""In the reference of rules, each bad example is reported, and each good one is not."""

import json
import sys
import textwrap

import pytest

from docs.rules import entries

pytest_plugins = "pytester"

MARKS = {
    "lost_ttl": pytest.mark.level(2),
    "race_condition": pytest.mark.level(2),
    "delay": pytest.mark.real_timing,  # Its example expects a reply within half a second.
}
ENTRIES = [pytest.param(entry, marks=MARKS.get(entry.name, ())) for entry in entries()]

pytestmark = [pytest.mark.level(3), pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: entry.name)]

APP = """
import json, os, redis
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from threading import Event, Thread
from time import monotonic, time

def connect(servers):
    return servers.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0))
"""
TESTS = """
import pytest
from app import *

@pytest.fixture
def client({fixture}):
    with connect({fixture}) as client:
        yield client
"""


def rules_for(pytester, example, code):
    """Run an example with this code. Returns the rules of the findings, and of the dismissed failures."""
    options = example.options.split()
    if example.is_for_run:
        pytester.makepyfile(app=f"{APP}\nclient = redis.from_url(os.environ['REDIS_URL'])\n{code}")
        options += [
            "--standalone",
            "--find-bugs",
            "--faults-json=report.json",
            "--",
            sys.executable,
            "app.py",
        ]
        pytester.run(sys.executable, "-m", "pyredis_cluster", "run", *options)
    else:
        if example.test:
            app, test, tool = example.bad + code, example.test_function, "find-bugs"
        elif code.startswith("def test"):
            app, test, tool = "", code, "cluster-check"
        else:
            app = "def work(client):\n" + textwrap.indent(code, "    ")
            test, tool = "def test(client): work(client)", "cluster-check"
        pytester.makepyfile(app=APP + app, test_app=TESTS.format(fixture=example.fixture) + test)
        options += ["-rp", "-p", "pyredis_cluster.testing.plugin", f"--redis-{tool}-json=report.json"]
        pytester.runpytest_subprocess(*options).stdout.fnmatch_lines("PASSED test_app.py::test*")
    report = json.loads((pytester.path / "report.json").read_text())
    lists = ("findings", "errors", "warnings")
    reported = [each["rule"] for name in lists for each in report.get(name, ())]
    return set(reported), {each["rule"] for each in report.get("dismissed", ())}


@pytest.fixture(autouse=True)
def _no_other_plugins(monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


def test_bad(pytester, entry):
    reported, _ = rules_for(pytester, entry.example, entry.example.bad)
    assert reported
    assert entry.level == "dismissed" or reported == {entry.name}


def test_good(pytester, entry):
    reported, dismissed = rules_for(pytester, entry.example, entry.example.good)
    assert not reported
    assert entry.level != "dismissed" or entry.name in dismissed
