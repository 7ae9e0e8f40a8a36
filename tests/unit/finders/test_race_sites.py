"""Races are planned, counted and listed by the function that leads to both requests, not by its wrappers."""

from __future__ import annotations

import pytest

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.plan.race_sites import name_call, race_functions
from tests.unit.finders.judge.recording import Recording

pytest_plugins = "pytester"

RACES = "--redis-fault-kinds=concurrent_call"
WRAPPERS = """
def get(r, key): return int(r.get(key) or 0)
def put(r, key, value): r.set(key, value)
"""


def requests_of(script):
    """Record "GET a < view:1 get:9; ...": requests with their paths. A request with "+" is pipelined."""
    recording = Recording("")
    for text in script.split("; "):
        request, _, frames = text.partition(" < ")
        path = tuple((frame, frame.partition(":")[0]) for frame in frames.split())
        caller = Caller(source=path[-1][0], function=path[-1][1], path=path) if path else UNKNOWN
        recording.send(request.lstrip("+"), 0, caller=caller, is_pipelined=request.startswith("+"))
    return recording.end()


@pytest.mark.parametrize(
    ("script", "functions", "name"),
    [
        ("GET a < view:1 buy:2; SET a 1 < view:1 buy:3", {"buy"}, "buy"),
        ("GET a < view:1 buy:2 get:8; SET a 1 < view:1 buy:3 put:9", {"buy"}, "buy"),
        ("GET a < buy:2 get:8; SET a 1 < buy:2 put:9", {"buy"}, "buy"),
        ("GET u < view:1 get:8; GET a < view:2 buy:3; SET a 1 < view:2 buy:4", {"view", "buy"}, "view"),
        ("GET a < buy:1 load:5; GET b < buy:1 load:6; SET a 1 < buy:2 put:9", {"buy"}, "buy"),
        ("GET a < buy:1 get:8; SET a 1 < worker:5 put:9", {"worker"}, "worker"),
        ("GET a < view:1 show:2 get:8; GET b < view:1 show:3 get:8", set(), "show"),
        ("SET a 1 < reset:1 put:9; SET b 1 < reset:1 put:9", set(), "reset"),
        ("GET a < reset:1 swap:9; +SET a 1 < reset:1 swap:9", set(), "reset"),
        ("SET a 1 < log.<locals>.call:1 reset:2 put:9", set(), "reset"),
        ("GET a; SET a 1", {"GET a", "SET a"}, "SET a"),
    ],
)
def test_a_call_might_race_in_the_functions_that_write_after_another_request(script, functions, name):
    requests = requests_of(script)
    assert (race_functions(requests), name_call(requests)) == (functions, name)


@pytest.mark.level(2)
def test_a_skipped_function_is_listed_although_another_with_the_same_wrappers_was_checked(search):
    app = f"""{WRAPPERS}
def like(r):
    if not get(r, "liked"): put(r, "liked", 1)
def invoice(r):
    put(r, "invoices", get(r, "invoices") + 1)
"""
    suite = """
    def test_like(plain): app.like(plain)
    @pytest.mark.redis_no_concurrent_calls
    def test_invoice(plain): app.invoice(plain)
    """
    report = search(suite, RACES, app=app)
    assert [each["function"] for each in report["unchecked"]] == ["app.py::invoice"]
    assert report["functions"]["checked"] == ["app.py::like"]
    report["result"].stdout.fnmatch_lines(["Races: * tried in 1 of 2 functions; nothing to try in 2 more"])


@pytest.mark.level(2)
def test_a_test_that_cannot_be_repeated_lists_its_function_and_not_the_wrappers(search):
    app = WRAPPERS + 'def count(r): put(r, "n", get(r, "n") + 1)'
    suite = """
    RUNS = itertools.count()
    def test_it(plain):
        app.count(plain)
        assert next(RUNS) == 0
    """
    assert [each["function"] for each in search(suite, RACES, app=app)["unchecked"]] == ["app.py::count"]


@pytest.mark.level(3)
def test_all_functions_between_one_dispatcher_and_the_same_wrappers_are_searched(search):
    names = [f"count_{number}" for number in range(7)]
    app = WRAPPERS + "def handle(r, name): globals()[name](r)\n"
    app += "".join(f'def {name}(r): put(r, "n", get(r, "n") + 1)\n' for name in names)
    suite = f"""
    @pytest.mark.parametrize("name", {names})
    def test_it(plain, name): app.handle(plain, name)
    """
    assert sorted(each["function"] for each in search(suite, RACES, app=app)["findings"]) == names


@pytest.mark.level(2)
def test_a_small_budget_reaches_each_function_before_it_repeats_one(search):
    app = f"""{WRAPPERS}
def count(r): put(r, "n", get(r, "n") + 1)
def view(r): count(r)
def page(r): count(r)
def pay(r): put(r, "credit", get(r, "credit") + 1)
"""
    suite = """
    def test_view(plain): app.view(plain)
    def test_page(plain): app.page(plain)
    def test_pay(plain): app.pay(plain)
    """
    report = search(suite, RACES, "--redis-fault-budget=2", app=app)
    assert sorted(each["function"] for each in report["findings"]) == ["count", "pay"]
