"""What another machine may do with nodes that the user has opened. Each machine is a network namespace."""

import subprocess
import sys
from dataclasses import replace

import pytest

from tests.support.namespaces import CONTAINER_ADDRESS, host_and_container
from tests.support.program import LIMIT_S, started
from tests.support.servers import our_program

pytestmark = pytest.mark.level(2)

SLOW = pytest.mark.level(3)
SENTINEL_PORT = 7001
GROUP = f"""
import time, pyredis_cluster
config = {{"bind": "{CONTAINER_ADDRESS}", "requirepass": "secret"}}
options = {{"config": config, "sentinel_config": {{"bind": "{CONTAINER_ADDRESS}"}}}}
with pyredis_cluster.SentinelGroup(replicas=0, sentinels=2, ports=[7000, 7001, 7002], **options):
    print("ready", flush=True)
    time.sleep({4 * LIMIT_S})
"""


@pytest.fixture(scope="module")
def machines():
    with host_and_container() as namespaces:
        yield namespaces


def start_up(machines, directory, options):
    program = replace(our_program(), argv=(*machines.container, *our_program().argv))
    return started(program, "up", *options.split(), directory=directory)


def ask(machine, port, words):
    """Send a request from `machine` to the container, and return the output of `pyredis-cli`."""
    argv = [*machine, *our_program().argv, "cli", "-h", CONTAINER_ADDRESS, "-p", str(port), *words.split()]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=LIMIT_S)
    return result.stdout + result.stderr


@pytest.mark.parametrize(
    "options", [f"--bind {CONTAINER_ADDRESS} --processes", "--bind 0.0.0.0 --protected-mode no"]
)
def test_sentinels_without_the_password_of_their_servers_refuse_other_machines(machines, tmp_path, options):
    with start_up(
        machines, tmp_path, f"--sentinels 2 --replicas 0 --requirepass secret {options}"
    ) as process:
        process.wait_for("The sentinels accept only clients on this host.")
        assert "--sentinel-password" in ask(machines.host, SENTINEL_PORT, "SENTINEL MASTERS")
        assert "OK 2 usable Sentinels" in ask(machines.container, SENTINEL_PORT, "SENTINEL CKQUORUM mymaster")
        assert "PONG" in ask(machines.host, 7000, "-a secret PING")


def test_the_sentinels_of_a_test_refuse_other_machines_too(machines, tmp_path):
    python = replace(our_program(), argv=(*machines.container, sys.executable))
    with started(python, "-c", GROUP, directory=tmp_path) as process:
        process.wait_for("ready")
        assert "DENIED" in ask(machines.host, SENTINEL_PORT, "PING")
        assert "PONG" in ask(machines.container, SENTINEL_PORT, "PING")


@pytest.mark.parametrize(
    ("options", "words"), [("", "PING"), ("--requirepass secret --sentinel-password other", "-a other PING")]
)
def test_sentinels_are_as_open_as_their_servers(machines, tmp_path, options, words):
    with start_up(machines, tmp_path, f"--sentinels 1 --replicas 0 --bind 0.0.0.0 {options}") as process:
        process.wait_for("Ctrl-C ends it.")
        assert "PONG" in ask(machines.host, SENTINEL_PORT, words)


@pytest.mark.parametrize(
    ("options", "is_refused"),
    [
        ("--standalone", True),
        ("--standalone --enable-fault-command yes", False),
        pytest.param("--sentinels 1 --replicas 1", True, marks=SLOW),
        pytest.param("--primaries 1 --processes", True, marks=SLOW),
    ],
)
def test_the_page_enables_fault_only_for_this_machine(machines, tmp_path, options, is_refused):
    with start_up(machines, tmp_path, f"--web --bind {CONTAINER_ADDRESS} {options}") as process:
        process.wait_for("Ctrl-C ends it.")
        assert ("FAULT command not allowed" in ask(machines.host, 7000, "FAULT HEAL")) == is_refused
        assert ask(machines.container, 7000, "FAULT HEAL") == "0\n"
