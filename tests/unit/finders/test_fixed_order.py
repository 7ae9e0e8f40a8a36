"""The bug finders repeat a test with one order of hash tables, so that its requests stay the same."""

import pytest
import redis

from pyredis_cluster import Server, try_faults

pytest_plugins = "pytester"

NAMES = [b"name:%d" % number for number in range(20)]
SUITE = """
import pytest, redis

ORDERS = set()

def test_keys(redis_server):
    client = redis_server.client(retry=redis.retry.Retry(redis.backoff.NoBackoff(), 3))
    client.mset({f"name:{number}": 1 for number in range(20)})
    ORDERS.add(tuple(client.keys()))
    assert len(ORDERS) == 1
"""


def list_keys(client):
    client.mset(dict.fromkeys(NAMES, 1))
    return tuple(client.keys())


def test_new_servers_have_one_order_only_during_fault_runs(redis_server):
    orders = []

    def test():
        with Server() as server:
            orders.append(list_keys(server.client(retry_on_error=[redis.ConnectionError])))

    before = list_keys(redis_server.client())
    try_faults(test, "lost_request", allow_errors=True)
    assert len(orders) > 1
    assert len(set(orders)) == 1
    assert list_keys(redis_server.client()) == before
    test()
    assert orders[-1] != orders[0]


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("options", "summary"),
    [
        (["--redis-faults", "--redis-fault-kinds=lost_reply"], "*2 of 2*"),
        (["--redis-find-bugs", "--redis-fault-kinds=lost_reply", "-v"], "*2 of 2*"),
    ],
)
def test_the_fixtures_keep_one_order_in_repeated_runs(pytester, options, summary):
    pytester.makepyfile(SUITE)
    result = pytester.runpytest_subprocess("-p", "no:asyncio", *options)
    assert result.ret == pytest.ExitCode.OK
    result.stdout.fnmatch_lines([summary])
