"""Arrays and the other data of Redis 8.8, in ways that a comparison of replies does not show."""

import pytest

from pyredis_cluster import Cluster
from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.values import load_value
from pyredis_cluster.protocol.slots import key_slot
from tests.support.inprocess import Harness

TOP = (1 << 64) - 2
RELEASE = ["XADD x 1 f v", "XGROUP CREATE x g 0", "XNACK x g FATAL IDS 1 1 FORCE"]


@pytest.fixture
def server():
    server = Harness(redis_version="8.8")
    for line in (f"ARMSET a 0 short 1 -5 2 1.5 {TOP} {'long' * 9}", "ARSEEK a 3", *RELEASE):
        server.run(line)
    return server


def is_error(reply, text):
    return text in str(reply)


def figure(server, key, name):
    reply = server.run(f"ARINFO {key} FULL")
    return reply[reply.index(name) + 1]


@pytest.mark.level(2)
def test_huge_indexes_and_ranges_cost_only_their_elements(server):
    assert server.run("MEMORY USAGE a") < 100_000
    assert server.run(f"AROP a 0 {TOP} USED") == 4
    assert is_error(server.run(f"ARGETRANGE a 0 {TOP}"), "range exceeds maximum")
    assert len(server.run(f"ARLASTITEMS a {TOP >> 1}")) == 4
    assert server.run(f"ARRING a {TOP >> 1} new") == 4
    assert server.run(f"ARDELRANGE a {TOP} 0") == 5
    assert server.run("EXISTS a") == 0


def test_a_large_array_stays_in_order(server):
    server.run("ARSET big 0 " + "v " * 5000)
    server.run("ARDELRANGE big 10 4000")
    server.run("COPY big copy")
    assert server.run("ARGREP copy + - EXACT v") == [*range(4999, 4000, -1), *range(9, -1, -1)]


@pytest.mark.parametrize("key", ["a", "x"])
def test_damaged_data_is_refused_or_loads_whole(server, key):
    kind, *body = server.run(f"DUMP {key}")[:-10]
    limits = server.state.keyspace.limits
    for at in range(len(body)):
        with pytest.raises(RdbError):
            load_value(kind, bytes(body[:at]), 0, limits)
        for byte in 0, 0x81, 0xFF:
            try:
                value, _ = load_value(kind, bytes([*body[:at], byte, *body[at + 1 :]]), 0, limits)
            except RdbError:
                continue
            assert len(value.copy()) == len(value)


@pytest.mark.parametrize(
    ("body", "cause"),
    [
        (b"\2\0\5\3\1a\5\3\1b", "Duplicate array index"),
        (b"\1\0\x81" + b"\xff" * 8 + b"\3\1a", "Invalid array index"),
        (b"\1\2\0\3\1a", "cursor flag"),
        (b"\1\0\0\4\1a", "Unknown array element tag"),
    ],
)
def test_the_cause_of_damage_is_named(body, cause):
    with pytest.raises(RdbError, match=cause):
        load_value(28, body, 0, EncodingLimits(array_slice_size=4096))


@pytest.mark.parametrize("version", ["7.2", "8.6"])
def test_older_versions_know_nothing_of_it(server, version):
    older = Harness(redis_version=version)
    for key in "a", "x":
        assert is_error(older.run(b"RESTORE", b"k", b"0", server.run(f"DUMP {key}")), "version or checksum")
    assert b"array" not in older.run("ACL CAT")
    assert is_error(older.run("CONFIG SET notify-keyspace-events a"), "Invalid event class")
    assert is_error(older.run("ZUNION 1 z AGGREGATE COUNT"), "syntax error")


def test_directives_shape_new_slices(server):
    server.run("CONFIG SET array-slice-size 256 array-sparse-kmin 1 array-sparse-kmax 2")
    server.run("ARMSET b 0 a 1 b 2 c 256 d")
    assert [figure(server, "b", name) for name in (b"slices", b"dense-slices")] == [2, 1]
    server.run("ARDEL b 0 1")
    assert figure(server, "b", b"dense-slices") == 0
    assert is_error(server.run("CONFIG SET array-slice-size 300"), "power of two")
    assert is_error(server.run("CONFIG SET array-sparse-kmin 2"), "must be less than")


def test_the_slow_log_keeps_what_the_directives_say(server):
    server.run("CONFIG SET slowlog-log-slower-than 0 slowlog-entry-max-argc 2 slowlog-entry-max-string-len 3")
    server.run("ARGET a 0")
    assert server.run("SLOWLOG GET 1")[0][3] == [b"ARG... (2 more bytes)", b"... (2 more arguments)"]
    assert b"failed_calls=0,slowlog_count=1," in server.run("INFO commandstats")


def test_a_release_wakes_a_waiting_consumer(server):
    server.run("XADD x 2 f v")
    server.run("XREADGROUP GROUP g c CLAIM 0 STREAMS x >")
    waiting = server.connect()
    waiting.send("XREADGROUP GROUP g d CLAIM 60000 BLOCK 0 STREAMS x >")
    assert waiting.read_all() == []
    server.run("XNACK x g FAIL IDS 1 2")
    assert "2-0" in str(waiting.read_all())


@pytest.mark.level(2)
def test_the_data_survives_a_reshard_and_a_failover():
    with Cluster(primaries=2, replicas_per_primary=1, redis_version="8.8") as cluster:

        def send(*lines):
            with cluster.node_for("x").client() as client:
                return [client.execute_command(*line.split()) for line in lines]

        send(f"ARSET {{x}}a {TOP} v", "ARSEEK {x}a 7", *RELEASE)
        before = send("DUMP {x}a", "DUMP x")
        target = next(node for node in cluster.primaries if node is not cluster.node_for("x"))
        cluster.move_slots([key_slot(b"x")], to=target)
        (replica,) = cluster.replicas_for("x")
        cluster.fail_over(replica)
        assert cluster.node_for("x") is replica
        assert send("DUMP {x}a", "DUMP x") == before
