"""A client sees the same with our faults as on real Redis behind a firewall, in a network namespace."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.servers import REDIS_7_2, find_real_servers, needs_tool, skip_without

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops packets")

ONE = "$1\r\n1\r\n"
SEEN = {
    "black_hole": ["ETIMEDOUT", ONE, "ETIMEDOUT", ONE, "ETIMEDOUT", "connect: hangs", ONE],
    "readonly": [
        "-READONLY You can't write against a read only replica.\r\n",
        ONE,
        "-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)\r\n",
        "closed",
        "+OK\r\n",
    ],
    "outage": [
        "closed",
        "connect: ECONNREFUSED",
        "-LOADING Redis is loading the dataset in memory\r\n",
        ONE,
        "-NOSCRIPT No matching script. Please use EVAL.\r\n",
    ],
}


def seen(who, scenario, *before):
    words = [*before, sys.executable, "-m", "tests.integration.production_faults", who, scenario]
    done = subprocess.run(words, cwd=Path(__file__).parents[2], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.parametrize("scenario", SEEN)
def test_ours_as_a_user_other_than_root(scenario):
    assert seen("nobody", scenario) == SEEN[scenario]


@pytest.mark.real_server
@pytest.mark.real_timing
@needs_tool("nft")
@pytest.mark.parametrize("scenario", SEEN)
def test_real_redis(scenario):
    if REDIS_7_2 not in find_real_servers():
        skip_without(REDIS_7_2)
    if subprocess.run(["unshare", "-rn", "nft", "add", "table", "ip", "test"]).returncode:
        pytest.skip("this machine allows no network namespace with a firewall")
    assert seen("real", scenario, "unshare", "-rn") == SEEN[scenario]
