"""Loaded values stay undecoded until their first use, and no client can tell."""

import asyncio

import hiredis
import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server, StartError, virtual_time
from pyredis_cluster.deployment.initial_data import filling
from pyredis_cluster.keyspace.types.stored import StoredValue
from tests.support.inloop import peer
from tests.support.rdb import entry, file, intset, length, listpack, string, strings

NUMBERS = [b"%d" % number for number in range(200)]
KEYS = {
    "hash": entry(16, b"hash", string(listpack(b"name", b"Ada", b"age", 36))),
    "large-hash": entry(4, b"large-hash", length(2) + strings(b"a", b"x" * 100, b"b", b"y")),
    "set": entry(20, b"set", string(listpack(b"red", b"green", b"blue"))),
    "intset": entry(11, b"intset", string(intset(range(10)))),
    "zset": entry(17, b"zset", string(listpack(b"first", 1, b"second", 2))),
    "list": entry(18, b"list", length(1) + length(2) + string(listpack(*NUMBERS))),
}
DAMAGED = entry(16, b"damaged", string(listpack(b"name", b"Ada", b"a field without a value")))
CONFIG = {"enable-debug-command": True}


@pytest.fixture
def dump(tmp_path):
    (tmp_path / "dump.rdb").write_bytes(file(*KEYS.values()))
    return tmp_path / "dump.rdb"


def start(dump, **config):
    return Server(config={"dir": str(dump.parent), **CONFIG, **config})


def list_stored(node):
    values = node.server.state.keyspace.databases[0].values
    return {key.decode() for key, value in values.items() if type(value) is StoredValue}


def use_all(node):
    for key in KEYS:
        node.run("DEBUG", "OBJECT", key)
    assert not list_stored(node)


def describe(node):
    questions = [["TYPE"], ["MEMORY", "USAGE"], ["DEBUG", "DIGEST-VALUE"], ["OBJECT", "ENCODING"]]
    return [node.run("DEBUG", "DIGEST")] + [node.run(*words, key) for words in questions for key in KEYS]


async def test_a_value_is_decoded_by_its_first_use(dump):
    async with start(dump) as server:
        for command in (["DUMP", "hash"], ["TYPE", "set"], ["TTL", "list"], ["SCAN", 0]):
            server.run(*command)
        assert list_stored(server) == set(KEYS)
        assert server.run("HGET", "hash", "name") == b"Ada"
        assert list_stored(server) == set(KEYS) - {"hash"}


@pytest.mark.parametrize("config", [{}, {"maxmemory": "100mb"}], ids=["no limit", "maxmemory"])
async def test_a_stored_value_is_described_like_the_decoded_one(dump, config):
    async with start(dump, **config) as server:
        before = describe(server)
        use_all(server)
        assert describe(server) == before


def test_a_save_passes_the_bytes_on(tmp_path):
    """The keys are many, because the estimate of the used memory decodes a few."""
    entries = [entry(20, b"set:%b" % number, string(listpack(b"red", number))) for number in NUMBERS]
    (dump := tmp_path / "dump.rdb").write_bytes(file(*entries))
    with start(dump) as server:
        server.run("SET", "changed", 1)
        server.run("SAVE")
        assert b"changed" in dump.read_bytes()
        assert entries[100] in dump.read_bytes()


def test_a_value_gets_the_encoding_of_the_time_of_its_load(dump):
    with start(dump) as server:
        server.run("CONFIG", "SET", "hash-max-listpack-entries", 0)
        assert server.run("OBJECT", "ENCODING", "hash") == b"listpack"


@virtual_time
async def test_the_first_use_by_a_client_that_does_not_touch_keeps_the_idle_time(dump):
    async with Server(load=dump) as server, peer(server.port) as client:
        await asyncio.sleep(5)
        await client.call("CLIENT", "NO-TOUCH", "on")
        await client.call("HGETALL", "hash")
        assert server.run("OBJECT", "IDLETIME", "hash") >= 4


async def test_a_snapshot_is_the_same_after_a_read(dump):
    async with start(dump) as server:
        before = server.snapshot()
        use_all(server)
        assert server.snapshot() == before


def test_a_value_is_not_passed_on_in_a_form_that_the_version_lacks(dump):
    with Server(load=dump, redis_version="6.2") as old, Server(redis_version="6.2") as other:
        for key in KEYS:
            other.run("RESTORE", key, 0, old.run("DUMP", key))
        assert other.run("SCARD", "set") == 3


async def test_a_compressed_string_is_not_passed_on_without_rdbcompression(tmp_path):
    dump = tmp_path / "dump.rdb"
    async with start(dump) as server:
        server.run("SET", "text", "x" * 1000)
        server.run("SAVE")
    async with start(dump, rdbcompression="no") as server:
        assert list_stored(server) == {"text"}
        assert b"x" * 1000 in server.run("DUMP", "text")


@pytest.mark.parametrize("checksum", [0, 1], ids=["none", "wrong"])
def test_a_damaged_value_is_refused_at_the_start_unless_the_checksum_fits(dump, checksum):
    dump.write_bytes(file(DAMAGED, checksum=checksum))
    with pytest.raises(StartError), start(dump):
        pass


def test_a_value_that_was_saved_with_its_damage_is_an_error_at_each_use(dump):
    dump.write_bytes(file(DAMAGED, *KEYS.values()))
    with start(dump, maxmemory="100mb") as server:
        for _ in range(2):
            with pytest.raises(hiredis.ReplyError, match="the file that this key was loaded from is damaged"):
                server.run("HGETALL", "damaged")
        assert b"db0:keys=7" in server.run("INFO")


async def test_the_nodes_of_a_shard_share_the_bytes_but_not_the_values(dump):
    async with SentinelGroup(replicas=1, sentinels=1, quorum=1, load=dump) as group:
        first, second = (
            node.server.state.keyspace.databases[0].values[b"hash"]
            for node in (group.primary, *group.replicas)
        )
        assert first is not second
        assert first.data is second.data


@pytest.mark.parametrize("appendonly", ["no", "yes"])
@virtual_time
async def test_a_restarted_replica_has_the_initial_data(dump, appendonly):
    async with Cluster(
        primaries=1, replicas_per_primary=1, load=dump, config={"appendonly": appendonly}
    ) as cluster:
        [replica] = cluster.replicas
        replica.kill()
        await replica.start()
        await cluster.wait_ready()
        assert replica.run("DBSIZE") == len(KEYS)


@virtual_time
async def test_a_primary_refuses_writes_until_its_replicas_have_all_keys(dump, monkeypatch):
    add_to, replies = filling.Batch.add_to, []

    def add_and_write(batch, server):
        add_to(batch, server)
        replies.append(server.loading.is_active)

    monkeypatch.setattr(filling.Batch, "add_to", add_and_write)
    async with Cluster(primaries=1, replicas_per_primary=1, load=dump) as cluster:
        assert replies == [True, False]
        assert cluster.primaries[0].run("SADD", "set", "black") == 1
