"""The bug search adds nothing to a project's coverage. Needs pytest-cov, and Python 3.12 or later."""

pytest_plugins = "pytester"

APP = """
def save(client):
    try:
        return client.sadd("set", 1)
    except Exception:
        return 0

def close():
    return None
"""
SUITE = """
import app, pytest, redis

@pytest.fixture(scope="session", autouse=True)
def closed_after_the_search():
    yield
    app.close()

def test_save_adds_a_member_to_the_set(redis_server):
    assert app.save(redis_server.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)))
"""


def test_coverage_does_not_count_an_except_clause_that_only_an_injected_fault_reaches(pytester, monkeypatch):
    pytester.makepyfile(app=APP, test_app=SUITE)
    for core in ("sysmon", "ctrace"):
        monkeypatch.setenv("COVERAGE_CORE", core)
        options = "--cov=app --cov-report=term-missing --redis-find-bugs --redis-fault-kinds=lost_request"
        output = pytester.runpytest_subprocess(*options.split()).stdout
        output.fnmatch_lines_random(["*tried in 1 of 1 function", "app.py *%   4-5"])
