"""Vector sets travel between our server and real Redis 8, in both directions."""

import os

import pytest
import redis

from tests.support.replicating import wait_until
from tests.support.servers import our_program, real_program, start_server
from tests.support.vectors import fill

pytestmark = pytest.mark.real_server

VERSIONS = ["8.0", "8.2", "8.6"] if os.environ.get("PYREDIS_TEST_VERSIONS") == "all" else ["8.6"]
OPTIONS = ("--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0")


@pytest.fixture(params=VERSIONS)
def servers(request):
    """Clients of a real server and of ours."""
    with (
        start_server(real_program(request.param), *OPTIONS) as real,
        start_server(our_program(request.param), *OPTIONS) as ours,
        redis.Redis("127.0.0.1", real.port, protocol=2) as real_client,
        redis.Redis("127.0.0.1", ours.port, protocol=2) as our_client,
    ):
        yield real_client, our_client


def digest(client):
    return client.execute_command("DEBUG", "DIGEST")


def fill_all_kinds(client, prefix):
    for quantization in ("Q8", "NOQUANT", "BIN"):
        fill(client.execute_command, prefix + quantization, 20, 70, quantization)
    fill(client.execute_command, prefix + "reduced", 20, 30, "M", "5", reduce=9)


@pytest.mark.parametrize("real_is_primary", [True, False])
def test_full_sync_and_stream(servers, real_is_primary):
    primary, replica = servers if real_is_primary else reversed(servers)
    fill_all_kinds(primary, "synced:")
    replica.replicaof("127.0.0.1", primary.info("server")["tcp_port"])
    wait_until(lambda: replica.info("replication")["master_link_status"] == "up")
    fill_all_kinds(primary, "streamed:")
    primary.execute_command("VREM", "synced:Q8", "e0")
    primary.execute_command("VSETATTR", "synced:BIN", "e1", "")
    wait_until(lambda: digest(replica) == digest(primary))


def test_redis_can_search_and_change_our_graph(servers):
    real, ours = servers
    names = list(fill(ours.execute_command, "k", 400, 32))
    real.restore("k", 0, ours.dump("k"))
    found = 0
    for name in names[:20]:
        approximate, exact = (set(each.execute_command("VSIM", "k", "ELE", name)) for each in servers)
        found += len(approximate & exact)
    assert found >= 190
    for name in names[:100]:
        assert real.execute_command("VREM", "k", name) == 1
    ours.restore("k", 0, real.dump("k"), replace=True)
    assert digest(ours) == digest(real)
