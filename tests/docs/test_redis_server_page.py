"""Runs the code blocks of the page on a link named redis-server."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.program import LIMIT_S

pytestmark = [pytest.mark.level(3), pytest.mark.skipif(os.name != "posix", reason="needs links and a shell")]

PAGE = Path(__file__).parents[2] / "docs/tasks/any-test-suite.md"


def block_with(text):
    """The only code block of the page that contains `text`."""
    blocks = re.findall(r"```\w+\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    (found,) = [block for block in blocks if text in block]
    return found


def run_with_link(directory, script):
    """Make the link and choose the version as the page does, then run `script`. Returns the output."""
    setup = block_with("ln -s") + block_with("PYREDIS_CLUSTER_SERVER_VERSION")
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    result = subprocess.run(
        ["sh", "-ec", setup + script],
        cwd=directory,
        env={**os.environ, "PATH": path, "npm_config_prefer_offline": "true", "npm_config_audit": "false"},
        capture_output=True,
        text=True,
        timeout=4 * LIMIT_S,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_pytest_redis_starts_the_chosen_version(tmp_path):
    pytest.importorskip("pytest_redis")
    version_test = 'def test_version(redisdb):\n    assert redisdb.info()["redis_version"] == "8.6.2"\n'
    (tmp_path / "test_cache.py").write_text(block_with("# test_cache.py") + version_test)
    script = "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 python -m pytest -p pytest_redis.plugin -p no:cacheprovider"
    output = run_with_link(tmp_path, script)
    assert output.startswith("Redis server v=8.6.2 ")
    assert "2 passed" in output


@pytest.mark.skipif(shutil.which("npm") is None, reason="needs npm")
def test_redis_memory_server_starts_the_link_and_downloads_no_redis(tmp_path):
    versions = {"redis-memory-server": "0.17.1", "ioredis": "6.2.0"}
    (tmp_path / "package.json").write_text(json.dumps({"devDependencies": versions}))
    (tmp_path / "cache.test.js").write_text(block_with("// cache.test.js"))
    output = run_with_link(tmp_path, block_with("npm install") + "node --test --test-reporter=tap")
    assert "# pass 1" in output
    assert not list(tmp_path.glob("node_modules/.cache/redis-memory-server/*"))


def test_the_nodes_of_run_ignore_the_variable(tmp_path):
    ask = """sh -c 'pyredis-cli -p "$REDIS_PORT" info server'"""
    assert "redis_version:7.2.11" in run_with_link(tmp_path, f"pyredis-cluster run --standalone -- {ask}")
