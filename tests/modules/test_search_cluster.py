"""In a cluster, an index is on all primaries, and a query to any node covers all shards."""

import struct
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest
from redis import ConnectionError as RedisConnectionError
from redis import RedisCluster
from redis.backoff import NoBackoff
from redis.retry import Retry

from pyredis_cluster import Cluster, Server
from pyredis_cluster.modules.search.requests.searching import SearchRequest
from pyredis_cluster.protocol.slots import key_slot
from tests.modules import random_search
from tests.modules.recorded import Talk, notation
from tests.support.replicating import wait_until
from tests.support.up import up_with_faults

COUNTING = ("FT.SEARCH", "index", "*", "LIMIT", 0, 0)


def ask(node, *words):
    with Talk(node.port) as talk:
        return notation(talk.ask(*words))


def fill(cluster, count=30, *, is_json=False):
    assert ask(cluster.primaries[0], *random_search.creation(is_json)) == "+OK"
    client = cluster.client()
    for request in random_search.writes(Random(1), count, is_json):
        client.execute_command(*request)


@pytest.fixture
def cluster():
    with Cluster(redis_version="8.6", node_timeout_ms=1000) as cluster:
        yield cluster


@pytest.mark.parametrize("is_json", [False, True], ids=["hash", "json"])
def test_results_are_those_of_one_server(cluster, is_json):
    fill(cluster, is_json=is_json)
    random = Random(2)
    with Server(redis_version="8.6") as server, Talk(server.port, 3) as alone:
        for request in [random_search.creation(is_json), *random_search.writes(Random(1), 30, is_json)]:
            alone.ask(*request)
        for node in cluster.primaries[1], cluster.replicas[0]:
            with Talk(node.port, 3) as talk:
                for _ in range(20):
                    for request in random_search.search(random), random_search.aggregation(random):
                        assert notation(talk.ask(*request)) == notation(alone.ask(*request)), f"{request}"
                assert talk.ask("FT.TAGVALS", "index", "tag") == alone.ask("FT.TAGVALS", "index", "tag")
                for steps in ["SORTBY 2 @rank DESC LIMIT 2 3", "LIMIT 0 0", "FILTER @rank>50 LIMIT 1 2"]:
                    request = f"FT.AGGREGATE index * LOAD 2 title rank {steps}".split()
                    found, expected = (each.ask(*request).items for each in (talk, alone))
                    if "FILTER" in steps:  # Which rows come first depends on the shards.
                        assert len(found[7].items) == 2
                    else:
                        assert list(map(notation, found)) == list(map(notation, expected))
    assert "+num_docs :30 " in ask(cluster.primaries[2], "FT.INFO", "index")


def test_a_node_that_joins_gets_the_indexes_and_its_slots_are_found(cluster):
    fill(cluster)
    ask(cluster.primaries[1], "FT.ALIASADD", "alias", "index")
    new = cluster.add_node()
    cluster.move_slots([key_slot(b"doc:1")], new)
    assert ask(new, "DBSIZE") == ":1"
    assert (
        ask(new, "FT.SEARCH", "alias", "*", "LIMIT", 0, 0) == ask(cluster.primaries[0], *COUNTING) == "[:30]"
    )


def test_the_first_command_after_a_join_may_be_a_change(cluster):
    fill(cluster)
    new = cluster.add_node()
    assert ask(new, "FT.ALTER", "index", "SCHEMA", "ADD", "more", "TAG") == "+OK"
    assert ask(cluster.primaries[0], "FT.SEARCH", "index", "@more:{x}", "DIALECT", 2) == "[:0]"
    assert ask(new, "FT.DROPINDEX", "index", "DD") == "+OK"
    assert [ask(node, "DBSIZE") for node in cluster.primaries] == [":0"] * 4


def test_a_newcomer_deletes_its_documents_too(cluster):
    fill(cluster)
    new = cluster.add_node()
    cluster.move_slots([key_slot(b"doc:1")], new)
    assert ask(cluster.primaries[0], "FT.DROPINDEX", "index", "DD") == "+OK"
    assert ask(new, "DBSIZE") == ":0"


def test_what_a_newcomer_learns_reaches_its_replica(cluster):
    fill(cluster)
    new = cluster.add_node()
    replica = cluster.add_node(replica_of=new)
    cluster.wait_ready()
    assert ask(new, "FT.ALIASADD", "alias", "index") == "+OK"
    cluster.wait_ready()
    cluster.move_slots([key_slot(b"doc:1")], new)
    cluster.fail_over(replica)
    assert ask(replica, "FT.SEARCH", "alias", "*", "LIMIT", 0, 0) == "[:30]"


def test_a_newcomer_checks_the_rights_to_an_index(cluster):
    fill(cluster)
    with Talk(cluster.add_node().port) as talk:
        talk.ask("ACL", "SETUSER", "default", "resetkeys", "~other:*")
        assert notation(talk.ask(*COUNTING)).startswith("-NOPERM")


def test_documents_count_once_while_their_slots_move(cluster):
    fill(cluster)
    with ThreadPoolExecutor(1) as pool, Talk(cluster.primaries[0].port) as talk:
        slots = [key_slot(b"doc:%d" % number) for number in range(30)]
        moving, replies = pool.submit(cluster.move_slots, slots, cluster.primaries[1]), []
        while not moving.done():
            replies.append(notation(talk.ask(*COUNTING)))
        moving.result()
    assert set(replies) == {"[:30]"}


def test_the_copies_of_an_atomic_migration_do_not_count(cluster):
    fill(cluster)
    cluster.half_migrate("doc:1", atomic=True)
    assert ask(cluster.primaries[0], *COUNTING) == "[:30]"
    assert "+num_docs :30 " in ask(cluster.primaries[0], "FT.INFO", "index")


def test_all_nodes_answer_right_after_a_failover(cluster):
    fill(cluster)
    cluster.fail_over(cluster.replicas[0])
    assert {ask(node, *COUNTING) for node in cluster.nodes} == {"[:30]"}


def test_a_change_waits_for_a_shard_whose_writes_are_paused(cluster):
    fill(cluster, 1)
    asked, paused, other = cluster.primaries
    ask(paused, "CLIENT", "PAUSE", 60_000, "WRITE")
    with ThreadPoolExecutor(1) as pool:
        dropping = pool.submit(ask, asked, "FT.DROPINDEX", "index")
        wait_until(lambda: dropping.done() or paused.client().info("clients")["blocked_clients"])
        assert ask(other, *COUNTING) == "[:1]"
        ask(paused, "CLIENT", "UNPAUSE")
        assert dropping.result() == "+OK"


def test_a_failing_merge_leaves_no_client_waiting(cluster, monkeypatch):
    fill(cluster, 1)
    monkeypatch.setattr(SearchRequest, "reply", lambda *_: 1 / 0)
    with pytest.raises(RedisConnectionError):
        cluster.primaries[0].client(retry=Retry(NoBackoff(), 0), socket_timeout=5).execute_command(*COUNTING)


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_shard_that_is_down_gives_an_error_until_it_is_replaced(cluster, fault):
    fill(cluster)
    cluster.wait_ready()
    asked, lost, _ = cluster.primaries
    getattr(lost, fault)()
    assert ask(asked, *COUNTING).startswith("-CLUSTERDOWN Could not distribute command")
    cluster.wait_ready()
    assert ask(asked, *COUNTING) == "[:30]"


def test_transactions_cannot_wait_for_shards_and_clients_cannot_pose_as_nodes(cluster):
    fill(cluster, 1)
    with Talk(cluster.primaries[0].port) as talk:
        talk.ask("MULTI")
        talk.ask(*COUNTING)
        assert notation(talk.ask("EXEC")) == "[-Cannot perform `FT.SEARCH`: Cannot block]"
        assert b"only for the other nodes" in talk.ask("_FT.SHARD", "FT.DROPINDEX", "index").text


@pytest.mark.parametrize("version", ["7.2", "8.6"])
def test_passwords_and_tls(version):
    with Cluster(
        redis_version=version, modules="search", tls=True, config={"requirepass": "secret"}
    ) as cluster:
        client = cluster.client(protocol=2)
        client.execute_command("FT.CREATE", "index", "SCHEMA", "text", "TEXT")
        for key in "abc":
            client.hset(key, "text", "word")
        assert client.ft("index").search("word").total == 3


def test_hybrid_search_combines_the_rankings_of_all_shards(cluster):
    schema = "SCHEMA text TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
    ask(cluster.primaries[0], "FT.CREATE", "index", *schema.split())
    for key, text, place in ("a", "red", 3), ("b", "blue", 0), ("c", "blue", 1):
        cluster.client().hset(key, mapping={"text": text, "v": struct.pack("<f", place)})
    start = "FT.HYBRID index SEARCH red VSIM @v $q KNN 2 K 3"
    by_rank, linear = (
        ask(cluster.primaries[0], *f"{start} {options} PARAMS 2 q".split(), bytes(4))
        for options in (
            "COMBINE RRF 2 CONSTANT 1",
            "COMBINE LINEAR 4 ALPHA 0 BETA 1 LOAD 2 @text @__score LIMIT 1 1",
        )
    )
    assert (
        '[["__key" "a" "__score" "0.75"] ["__key" "b" "__score" "0.5"] ["__key" "c" "__score" "0.3333'
        in by_rank
    )
    assert linear.startswith('[+total_results :3 +results [["__score" "0.5" "text" "blue"]] +warnings []')


@pytest.mark.level(3)
def test_between_processes(tmp_path):
    options = "--processes", "--replicas", "0", "--modules", "search"
    with up_with_faults(tmp_path, *options) as (_, ports), Talk(ports[0]) as talk:
        talk.ask("FT.CREATE", "index", "SCHEMA", "text", "TEXT")
        with RedisCluster("127.0.0.1", ports[0]) as client:
            for key in "abc":
                client.hset(key, "text", "word")
        assert notation(talk.ask(*COUNTING)) == "[:3]"
