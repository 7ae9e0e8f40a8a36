"""A user's tests with the 256 open files that macOS allows by default."""

import os
import sys

import pytest

pytest_plugins = "pytester"
pytestmark = [pytest.mark.level(3), pytest.mark.skipif(os.name != "posix", reason="needs ulimit")]

FIXTURE = """
import redis

def test_connections(redis_server):
    clients = [redis.from_url(redis_server.url, socket_timeout=2) for _ in range(150)]
    assert all(client.ping() for client in clients)
"""
FAKEREDIS = """
import fakeredis

def test_connections():
    clients = [fakeredis.FakeRedis() for _ in range(300)]
    assert all(client.ping() for client in clients)
"""
ONLY_THE_SERVER_FAILS = """
import contextlib, socket

def test_connections(redis_server):
    redis_server.run("PING")
    with contextlib.ExitStack() as stack:
        for client in [stack.enter_context(socket.socket()) for _ in range(150)]:
            client.settimeout(2)
            client.connect((redis_server.host, redis_server.port))
            client.sendall(b"PING\\r\\n")
            client.recv(7)
"""


def run_pytest(pytester, limit, suite, *options):
    pytester.makepyfile(test_user=suite)
    return pytester.run(
        "sh", "-c", f'ulimit {limit} && exec "$0" -m pytest "$@"', sys.executable, *options, timeout=90
    )


@pytest.mark.level(2)
def test_the_fixtures_raise_the_soft_limit(pytester):
    result = run_pytest(pytester, "-Sn 256", FIXTURE)
    result.assert_outcomes(passed=1)
    result.stdout.no_fnmatch_line("*may open only*")


def test_the_replacement_for_fakeredis_needs_no_open_files(pytester):
    run_pytest(pytester, "-n 256", FAKEREDIS, "--redis-replace-fakeredis").assert_outcomes(passed=1)


def test_a_session_without_servers_keeps_its_limit(pytester):
    suite = "import resource\ndef test_limit(): assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] == 256"
    run_pytest(pytester, "-Sn 256", suite).assert_outcomes(passed=1)


@pytest.mark.parametrize("suite", [FIXTURE, ONLY_THE_SERVER_FAILS], ids=["left open", "not accepted"])
def test_a_failure_at_the_hard_limit_says_what_to_do(pytester, suite):
    result = run_pytest(pytester, "-n 256", suite)
    result.stdout.fnmatch_lines(["*- Open files -*", "pytest may open only 256 files*hard limit*ulimit -n*"])
    assert result.ret == pytest.ExitCode.TESTS_FAILED


def test_an_interrupted_session_mentions_a_low_hard_limit(pytester):
    result = run_pytest(pytester, "-n 256", "def test_hang(redis_server): raise KeyboardInterrupt")
    result.stdout.fnmatch_lines(["*pytest may open only 256 files*"])
