"""The search has the same verdicts with each Python and pytest. `.ci/pythons` runs this."""

import json
import subprocess
import sys

APP = """
import contextlib

LOCK = None

@contextlib.asynccontextmanager
async def locked():
    async with LOCK:
        yield

async def add(client):
    await client.set("n", int(await client.get("n") or 0) + 1)

@locked()
async def add_with_lock(client):
    await client.set("m", int(await client.get("m") or 0) + 1)

def hit(client):
    client.incr("hits")
    client.expire("hits", 60)
"""
RACES = """
import app, asyncio, pytest, redis.asyncio

@pytest.mark.parametrize("add", [app.add, app.add_with_lock])
def test_the_application_increments_a_counter(redis_server, add):
    async def main():
        app.LOCK = asyncio.Lock()
        async with redis.asyncio.Redis.from_url(redis_server.url) as client:
            await add(client)
    asyncio.run(main())
"""
METHOD = """
import app, redis

class TestHits:
    def test_a_hit_is_counted_with_a_new_instance_of_the_class(self, redis_server):
        assert not vars(self)
        self.client = redis.from_url(redis_server.url)
        app.hit(self.client)
"""
SLOW_AFTER_FAULT = """
import app, redis, time

def test_a_hit_sleeps_past_the_timeout_after_a_connection_error(redis_server):
    try:
        app.hit(redis_server.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0)))
    except redis.ConnectionError:
        time.sleep(1.5)
        raise
"""


def search_for_errors(folder, suite, *options):
    """Search a suite, and return the rule and function of each error."""
    for name, text in {"app.py": APP, "test_app.py": suite, "pytest.ini": ""}.items():
        (folder / name).write_text(text)
    command = [sys.executable, "-m", "pytest", "--redis-find-bugs-json=bugs.json", *options]
    subprocess.run(command, cwd=folder, timeout=120, check=False)
    report = json.loads((folder / "bugs.json").read_text())
    assert report["errors"] == report["unrepeatable"] == []
    return [(each["rule"], each["function"]) for each in report["findings"] if each["level"] == "error"]


def test_the_search_reports_a_race_only_in_the_function_without_a_lock_decorator(tmp_path):
    errors = search_for_errors(tmp_path, RACES, "--redis-fault-kinds=concurrent_call")
    assert errors == [("race_condition", "add")]


def test_each_rerun_of_a_test_method_gets_a_new_instance_of_its_class(tmp_path):
    assert search_for_errors(tmp_path, METHOD, "--redis-fault-kinds=app_crash") == [("lost_ttl", "hit")]


def test_pytest_timeout_does_not_apply_to_reruns_with_faults(tmp_path):
    options = ["--timeout=1", "--timeout-method=thread", "-o", "timeout_func_only=true"]
    errors = search_for_errors(tmp_path, SLOW_AFTER_FAULT, "--redis-fault-kinds=lost_request", *options)
    assert errors == [("lost_ttl", "hit")]
