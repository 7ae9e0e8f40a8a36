"""The search probes records that a call overwrites, and reports those that it writes back."""

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

KINDS = "--redis-fault-kinds=concurrent_call"
APP = """
import json

def set_option(r, name, value):
    r.set("room", json.dumps(json.loads(r.get("room")) | {name: value}))

def set_volume(r, value):
    r.set("room", json.dumps(json.loads(r.get("room")) | {"volume": value}))

def replace(r, name, value):
    if r.get("room"):
        r.set("room", json.dumps({name: value, "muted": False}))

def locked(r, name, value):
    with r.lock("lock", timeout=60, sleep=0.001):
        set_option(r, name, value)
"""
SUITE = """
@pytest.mark.parametrize("name", ["set_option", "set_volume", "replace", "locked"])
def test_it(SERVERS, name):
    client = SERVERS.client(OPTIONS)
    client.set("room", '{"volume": 3, "muted": false}')
    getattr(app, name)(client, *([7] if name == "set_volume" else ["volume", 7]))
    assert client.get("room") == b'{"volume": 7, "muted": false}'
"""


@pytest.mark.parametrize(
    ("servers", "options"),
    [("redis_server", "db=2"), pytest.param("redis_cluster", "", marks=pytest.mark.level(3))],
)
def test_only_the_functions_that_copy_a_field_without_protection_are_reported(search, servers, options):
    report = search(SUITE.replace("SERVERS", servers).replace("OPTIONS", options), KINDS, app=APP)
    assert [(each["level"], each["rule"], each["function"]) for each in report["findings"]] == [
        ("error", "record_written_back", "set_option"),
        ("warning", "record_written_back", "set_volume"),
    ]
    report["result"].stdout.fnmatch_lines(["*A changes `volume`, but also writes back `muted`*"])


@pytest.mark.level(3)
def test_a_function_whose_lost_update_was_seen_gets_only_the_race_condition(search):
    suite = """
    def test_it(plain):
        plain.set("room", '{"volume": 3, "muted": false}')
        app.set_option(plain, "volume", 7)
        app.set_option(plain, "muted", True)
    """
    assert search(suite, KINDS, app=APP)["rules"] == ["race_condition"]
