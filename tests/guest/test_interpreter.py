"""Programs that run Python with strict options, fork, or exit while their servers run."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

FAILING_SCRIPTS = """
from tests.support.inprocess import Harness

harness = Harness()
harness.run("SET", "key", "text")
for script in ("redis.call('LPUSH', 'key', 1)", "error('no')", "error({})", "error()", "return {err='E'}"):
    print(harness.run("EVAL", script, "0"))
"""
OPEN_GENERATOR = """
import pyredis_cluster

def serve():
    with pyredis_cluster.{}() as servers:
        client = servers.client()
        try:
            yield client
        finally:
            try:
                servers.reset()
            except RuntimeError as error:
                print(error)

generator = serve()
next(generator).set("key", "value")
"""
FORKING_TEST = """
import os

def test_fork(redis_server):
    if (child := os.fork()) == 0:
        os._exit(0)
    os.waitpid(child, 0)
"""
ROOT = Path(__file__).parents[2]


def run_python(*arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def test_failing_scripts_compare_no_bytes_with_other_types():
    assert "WRONGTYPE" in run_python("-bb", "-c", FAILING_SCRIPTS)


@pytest.mark.parametrize("kind", ["Server", "Cluster", "SentinelGroup"])
def test_a_program_exits_while_a_generator_is_inside_the_with_block(kind):
    assert "Python is exiting" in run_python("-c", OPEN_GENERATOR.format(kind))


def test_a_server_with_dir_saves_if_the_program_exits_inside_its_block(tmp_path):
    program = f"""
from pyredis_cluster import Server

def serve():
    with Server(config={{"dir": {str(tmp_path)!r}}}) as server:
        yield server

generator = serve()
print(next(generator).run("INCR", "starts"))
"""
    assert [run_python("-c", program) for _ in range(2)] == ["1\n", "2\n"]


@pytest.mark.skipif(sys.version_info < (3, 12) or sys.platform == "win32", reason="no fork warns")
def test_the_filter_of_the_manual_hides_the_warning_of_a_fork(pytester):
    manual = (ROOT / "docs/tasks/your-test-process.md").read_text(encoding="utf-8")
    (ini,) = re.findall(r"```ini\n([^`]*multi-threaded[^`]*)```", manual)
    pytester.makepyfile(FORKING_TEST)
    assert "multi-threaded" in pytester.runpytest_subprocess().stdout.str()
    pytester.makeini(ini)
    pytester.runpytest_subprocess().assert_outcomes(passed=1, warnings=0)
