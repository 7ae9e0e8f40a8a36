"""`up` and `run` on a host with two loopback addresses, or with a full disk."""

import socket
import subprocess
import sys

import pytest

from pyredis_cluster.deployment.ports import PortReservation
from pyredis_cluster.server.net.sockets import loopback_addresses

needs_ipv6 = pytest.mark.skipif(len(loopback_addresses()) < 2, reason="this host has no ::1")

FULL_AFTER_TWO_FILES = """
import errno, itertools, os, runpy
from pyredis_cluster.deployment.cluster import founding

def write(node, text, count=itertools.count(), write=founding.write_nodes_conf):
    if next(count) >= 2:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    write(node, text)

founding.write_nodes_conf = write
runpy.run_module("pyredis_cluster", run_name="__main__")
"""
ANNOUNCED_OVER_IPV6 = """
import os, redis

slots = redis.Redis("::1", int(os.environ["REDIS_PORT"])).execute_command("CLUSTER", "SLOTS")
print(os.environ["REDIS_HOST"], *{each[2][0].decode() for each in slots})
"""


def run(*options, code="", program=("-m", "pyredis_cluster")):
    command = [sys.executable, *program, "run", *map(str, options), "--", sys.executable, "-c", code]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def test_up_succeeds_after_a_first_start_failed_on_a_full_disk(tmp_path):
    failed = run("--dir", tmp_path, program=("-c", FULL_AFTER_TWO_FILES))
    assert "No space left on device" in failed.stderr
    again = run("--dir", tmp_path, "--port", min(each.name for each in tmp_path.glob("[0-9]*")))
    assert again.returncode == 0, again.stderr


@needs_ipv6
@pytest.mark.parametrize("options", [(), ("--hosted", "azure-managed-oss")], ids=["node", "endpoint"])
def test_both_loopback_addresses_work_and_one_is_announced(options):
    done = run(*options, code=ANNOUNCED_OVER_IPV6)
    assert done.stdout.split() == ["127.0.0.1"] * 2, done.stderr


@needs_ipv6
def test_a_port_that_is_taken_only_on_ipv6_is_named(request):
    reservation = PortReservation(1)
    request.addfinalizer(reservation.close)
    (port,) = reservation.ports
    with socket.create_server(("::1", port), family=socket.AF_INET6):
        assert f"Port {port} is taken" in run("--standalone", "--port", port).stderr
