"""What clients store besides keys counts towards `maxmemory` and `used_memory`, until it is released."""

import pytest

from pyredis_cluster.execution.clients.gate_bits import GATE_MAXMEMORY
from pyredis_cluster.execution.memory.report import STARTUP_BYTES, used_bytes
from tests.support.inprocess import Harness
from tests.support.memory_growth import GROWTHS, words

OOM = "OOM command not allowed when used memory > 'maxmemory'."


def quiet_server(**options) -> Harness:
    """A server whose memory does not depend on which commands have run, and how fast."""
    return Harness(latency_tracking="no", slowlog_log_slower_than=-1, **options)


def grow(client, name, count=200):
    growth = GROWTHS[name]
    for request in (*growth.prepare, *map(growth.request, words(count, 500))):
        client.send(*request)
        client.read_all()


@pytest.mark.parametrize("name", GROWTHS)
def test_memory_is_counted_and_released(name):
    server = quiet_server()
    client = server.connect()
    client.run("PING")
    before = used_bytes(server.state)
    grow(client, name)
    assert used_bytes(server.state) - before > 200 * 40
    if GROWTHS[name].release:
        client.send(*GROWTHS[name].release)
    else:
        client.session.leave()
    server.run("SCRIPT FLUSH" if name == "error codes" else "CONFIG RESETSTAT")
    assert server.state.tally.total == 0


@pytest.mark.parametrize("name", [name for name in GROWTHS if name != "error codes"])
def test_keys_are_evicted_without_waiting_for_a_timer(name):
    server = quiet_server(maxmemory_policy="allkeys-random")
    client = server.connect()
    client.run("PING")
    for number in range(200):
        server.run("SET", f"session:{number}", "x" * 2000)
    server.run("CONFIG", "SET", "maxmemory", str(int(used_bytes(server.state) / 0.89)))
    server.run("PING")
    assert not server.state.gate & GATE_MAXMEMORY
    grow(client, name, 450)
    server.run("PING")
    assert server.state.keyspace.evicted_keys > 0


@pytest.mark.parametrize("end", ["EXEC", "DISCARD", "RESET"])
def test_a_transaction_is_refused_when_its_queue_fills_the_memory(end):
    server = quiet_server(maxmemory=STARTUP_BYTES + 200_000)
    server.run("MULTI")
    replies = [server.run("SET", "key", "x" * 10_000) for _ in range(30)]
    assert replies[0] == b"QUEUED"
    assert str(replies[-1]) == OOM
    server.run(end)
    assert server.run("SET key value") == b"OK"


def test_what_clients_share_is_released_with_the_last_of_them():
    server = quiet_server()
    clients = [server.connect() for _ in range(3)]
    totals = []
    for client in clients:
        for request in (
            "HELLO 3",
            "CLIENT TRACKING ON BCAST PREFIX a",
            "WATCH a",
            "SUBSCRIBE a",
            "BLPOP a 0",
        ):
            client.send(request)
        totals.append(server.state.tally.total)
    assert 0 < totals[1] - totals[0] < totals[0]
    for client in clients:
        assert server.state.tally.total == totals.pop()
        client.session.leave()
    assert server.state.tally.total == 0


def test_a_wait_for_keys_counts_until_it_ends():
    server = quiet_server()
    server.connect().send("BLPOP", *words(100, 20), "1")
    assert server.state.tally.total > 10_000
    server.advance(2000)
    assert server.state.tally.total == 0


def test_a_tracked_key_is_released_when_it_changes():
    server = quiet_server()
    for client in (server.connect(), server.connect()):
        client.run("CLIENT TRACKING ON")
        client.run("MGET a b")
    server.run("MSET a 1 b 2")
    assert server.state.tally.total == 0


def test_restored_users_are_released():
    server = quiet_server()
    server.state.users.remember()
    server.run("ACL SETUSER default (~other +get)")
    grow(server.client, "users", 3)
    server.state.users.restore()
    assert abs(server.state.tally.total) < 10


@pytest.mark.parametrize(("version", "size"), [("6.2", 0), ("7.2", 24_688)])
def test_the_histogram_of_a_command_counts_from_its_first_call(version, size):
    server = Harness(redis_version=version, slowlog_log_slower_than=-1)
    for _ in range(2):
        server.run("CONFIG RESETSTAT")
        before = server.state.tally.total
        assert before <= size
        server.run("GET a")
        server.run("GET b")
        assert server.state.tally.total - before == size


@pytest.mark.parametrize("version", [{"redis_version": "7.4"}, {"valkey_version": "8.0"}])
def test_evicted_scripts_are_released(version):
    server = quiet_server(**version)
    totals = []
    for word in words(510, 20):
        server.run(*GROWTHS["eval"].request(word))
        totals.append(server.state.tally.total)
    assert totals[498] < totals[499] == totals[-1]


def test_scripts_and_functions_are_overhead_and_not_data():
    server = quiet_server()
    server.run("HELLO 3")
    before = server.run("MEMORY STATS")
    grow(server.client, "scripts")
    grow(server.client, "functions")
    after = server.run("MEMORY STATS")
    assert after[b"lua.caches"] > 100_000 < after[b"functions.caches"]
    grown = after[b"overhead.total"] - before[b"overhead.total"]
    assert grown == after[b"lua.caches"] + after[b"functions.caches"]
