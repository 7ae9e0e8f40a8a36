"""Time series in restarts, replicas and clusters, with the server's clock, and with damaged data."""

import tracemalloc

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.keyspace.types.module_value import Fields
from pyredis_cluster.modules.timeseries.chunks import Chunk
from pyredis_cluster.modules.timeseries.series import Series
from pyredis_cluster.protocol.slots import key_slot
from tests.modules.recorded import Talk, notation
from tests.support.inprocess import Harness
from tests.support.program import wait_until

WITH_SERIES = {"redis_version": "7.4", "modules": "timeseries"}
FILLING = [
    "TS.CREATE {a}raw CHUNK_SIZE 48 LABELS room 1",
    "TS.CREATE {a}sum UNCOMPRESSED CHUNK_SIZE 48 LABELS room 1",
    "TS.CREATE {a}twa LABELS room 1",
    "TS.CREATERULE {a}raw {a}sum AGGREGATION sum 10",
    "TS.CREATERULE {a}raw {a}twa AGGREGATION twa 10 3",
    *[f"TS.ADD {{a}}raw {3 * number} {number / 7}" for number in range(16)],
    "TS.DEL {a}raw 5 7",
]
READING = ["TS.MRANGE - + LATEST WITHLABELS FILTER room=1", "TS.INFO {a}raw DEBUG", "TS.INFO {a}sum"]


def ask(port, *lines):
    with Talk(port) as talk:
        return [notation(talk.ask(*line.split())) for line in lines]


def fill(port, lines=FILLING):
    """Run requests, and return the replies to `READING`."""
    assert not [reply for reply in ask(port, *lines) if reply.startswith("-")]
    return ask(port, *READING)


@pytest.fixture
def harness():
    harness = Harness(**WITH_SERIES)
    for line in FILLING:
        harness.run(line)
    return harness


@pytest.mark.parametrize("form", ["snapshot", "AOF", "rewritten AOF"])
def test_a_restart_keeps_samples_labels_and_open_buckets(form, tmp_path):
    config = {"dir": str(tmp_path), "appendonly": form != "snapshot", "aof-use-rdb-preamble": False}
    with Server(config=config, **WITH_SERIES) as server:
        replies = fill(server.port, [*FILLING, "RENAME {a}twa {a}line"])
        ask(server.port, {"snapshot": "SAVE", "AOF": "PING", "rewritten AOF": "BGREWRITEAOF"}[form])
        wait_until(lambda: "aof_rewrite_in_progress:0" in ask(server.port, "INFO persistence")[0])
    with Server(config=config, **WITH_SERIES) as server:
        assert ask(server.port, *READING) == replies


@pytest.mark.parametrize("load", ["disabled", "swapdb"])
def test_a_replica_has_the_times_of_its_primary(load):
    config = {"repl-diskless-sync-delay": 0, "repl-diskless-load": load}
    with Server(config=config, **WITH_SERIES) as primary, Server(config=config, **WITH_SERIES) as replica:
        replies = fill(primary.port)
        ask(replica.port, f"REPLICAOF 127.0.0.1 {primary.port}")
        wait_until(lambda: ask(replica.port, *READING) == replies)
        for line in ("TS.ADD {a}raw * 1", "TS.MADD {a}raw * 2 none 1 1", "TS.INCRBY new 1 LABELS room 1"):
            primary.clock.advance(seconds=3600)
            replies = fill(primary.port, [line])
            wait_until(lambda replies=replies: ask(replica.port, *READING) == replies)


def test_events():
    with Server(config={"notify-keyspace-events": "Ed"}, **WITH_SERIES) as server:
        with server.client().pubsub() as events:
            events.psubscribe("*")
            assert events.get_message(timeout=5)
            rule = "TS.CREATERULE a b AGGREGATION sum 5"
            ask(server.port, "TS.ADD a 1 1", "TS.CREATE b", "TS.ALTER b", rule, "TS.INCRBY a 1 TIMESTAMP 2")
            ask(server.port, "TS.MADD a 9 1 none 1 1", "TS.DECRBY a 1 TIMESTAMP 9", "TS.DEL a 1 1")
            ask(server.port, "TS.DELETERULE a b")
            expected = [
                "add a",
                "create b",
                "alter b",
                "createrule:src a",
                "createrule:dest b",
                "incrby a",
                "add:dest b",
                "add a",
                "add none",
                "decrby a",
                "del a",
                "deleterule:src a",
                "deleterule:dest b",
            ]
            messages = [events.get_message(timeout=5) for _ in expected]
        assert [(each["channel"][18:] + b" " + each["data"]).decode() for each in messages] == expected


@pytest.mark.parametrize("version", ["7.4", "8.6"])
def test_queries_cover_all_shards_through_a_reshard_and_a_failover(version):
    lines = [f"TS.ADD key{number} {number % 3} {number} LABELS room 1" for number in range(9)]
    queries = [
        "TS.QUERYINDEX room=1",
        "TS.MGET WITHLABELS FILTER room=1",
        "TS.MRANGE - + FILTER room=1",
        "TS.MREVRANGE - + AGGREGATION max 5 FILTER room=1 GROUPBY room REDUCE sum",
    ]
    with Server(**WITH_SERIES) as server:
        fill(server.port, [*FILLING, *lines])
        expected = ask(server.port, *queries)
    with Cluster(node_timeout_ms=1000, redis_version=version, modules="timeseries") as cluster:
        for line in (*FILLING, *lines):
            ask(cluster.node_for(line.split()[1]).port, line)
        first = cluster.node_for("a")
        assert ask(first.port, *queries) == expected
        assert "Can not run multi sharded" in ask(first.port, "MULTI", queries[0], "EXEC")[2]
        second = next(node for node in cluster.primaries if node != first)
        cluster.move_slots([key_slot(b"a")], second)
        assert ask(first.port, *queries) == expected
        assert ask(second.port, "TS.ALTER {a}raw", "WAIT 1 5000") == ["+OK", ":1"]
        [replica] = cluster.replicas_for("a")
        cluster.fail_over(replica)
        assert ask(replica.port, *queries) == expected


def test_redis_8_names_the_default_policy():
    with Server(redis_version="8.0") as server:
        assert "+duplicatePolicy +block" in ask(server.port, "TS.CREATE a", "TS.INFO a")[1]


def test_a_dump_has_no_rules(harness):
    harness.run("RESTORE", "{a}raw", "0", harness.run("DUMP {a}raw"), "REPLACE")
    assert "does not exist" in str(harness.run("TS.DELETERULE {a}raw {a}sum"))


def test_a_new_series_does_not_inherit_the_rule_of_a_deleted_one(harness):
    for line in ("DEL {a}sum", "TS.CREATE {a}sum", "TS.ADD {a}raw 100 1"):
        harness.run(line)
    assert harness.run("TS.GET {a}sum") == []
    assert harness.run("TS.QUERYINDEX room=1") == [b"{a}raw", b"{a}twa"]


def test_latest_reads_the_source_in_database_0():
    lines = ["TS.CREATE a", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION sum 10", "TS.ADD a 1 1"]
    with Server(**WITH_SERIES) as server:
        assert ask(server.port, "SELECT 2", *lines, "TS.ADD a 11 72", "TS.GET b LATEST")[-1] == "[:0 +1]"
        assert ask(server.port, *lines, "TS.ADD a 11 70", "SELECT 2", "TS.GET b LATEST")[-1] == "[:10 +70]"


def test_deleting_the_open_bucket_opens_the_one_before():
    with Server(**WITH_SERIES) as server:
        ask(server.port, "TS.CREATE a", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION sum 10")
        ask(server.port, "TS.MADD a 1 1 a 11 2 a 21 4", "TS.DEL a 20 30", "TS.ADD a 12 8")
        assert ask(server.port, "TS.RANGE b - +", "TS.GET b LATEST") == ["[[:0 +1]]", "[:10 +10]"]


@pytest.mark.parametrize("key", [b"{a}raw", b"{a}sum"])
def test_damaged_fields_are_refused_or_give_a_series_that_works(harness, key):
    db = harness.state.keyspace.databases[0]
    fields = [field for piece in db.values[key].rdb_fields() for field in piece]
    others = {int: [0, 3, 1 << 40, (1 << 64) - 1], float: [-1.0, float("nan")], bytes: [b"", b"\xff" * 48]}
    with pytest.raises(ValueError, match="missing"):
        Series.load(Fields(fields[:-1], 8))
    with pytest.raises(ValueError, match="version"):
        Series.load(Fields(fields, 7))
    for position, field in enumerate(fields):
        for other in others[type(field)]:
            try:
                db.put(key, Series.load(Fields([*fields[:position], other, *fields[position + 1 :]], 8)))
            except ValueError:
                continue
            db.changed(key, 0, b"")
            for line in (*READING, "TS.ADD {a}raw 99 1", "TS.ADD {a}raw 1 1", "TS.DEL {a}raw 9 20"):
                harness.run(line)
            assert isinstance(harness.run("DUMP", key), bytes)


@pytest.mark.parametrize("ending", ["", "GROUPBY a REDUCE sum"])
@pytest.mark.parametrize("name", ["TS.MRANGE", "TS.MREVRANGE"])
def test_empty_buckets_are_counted_for_the_whole_request(harness, monkeypatch, name, ending):
    monkeypatch.setattr("pyredis_cluster.modules.timeseries.ranges.MOST_EMPTY_BUCKETS", 100)
    for key, is_refused in (("first", False), ("second", True)):
        harness.run(f"TS.ADD {key} 1 1 LABELS a 1")
        harness.run(f"TS.ADD {key} 99 1")
        reply = harness.run(f"{name} - + AGGREGATION avg 1 EMPTY FILTER a=1 {ending}")
        assert ("empty buckets" in str(reply)) == is_refused


def test_the_number_of_empty_buckets_is_checked_first(harness):
    harness.run("TS.ADD {a}raw 9223372036854775807 1")
    tracemalloc.start()
    try:
        assert "empty buckets" in str(harness.run("TS.RANGE {a}raw - + AGGREGATION sum 1 EMPTY"))
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()
    assert len(harness.run("TS.RANGE {a}raw - + COUNT 99 AGGREGATION sum 1 EMPTY")) == 99


@pytest.mark.parametrize(
    "line",
    ["TS.RANGE long 1500 1501", "TS.REVRANGE long - + COUNT 2", "TS.RANGE long - + FILTER_BY_TS 4 2900"],
)
def test_a_range_reads_only_the_chunks_that_it_returns(harness, monkeypatch, line):
    harness.run("TS.CREATE long UNCOMPRESSED CHUNK_SIZE 48")
    harness.run("TS.MADD " + " ".join(f"long {time} 1" for time in range(3000)))
    read, places = [], Chunk.places
    monkeypatch.setattr(Chunk, "places", lambda *arguments: read.append(1) or places(*arguments))
    assert len(harness.run(line)) == 2
    assert len(read) <= 2
