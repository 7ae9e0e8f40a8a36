"""Programs work on large tables in steps, and free clients without the garbage collector."""

import asyncio
import itertools

import pytest

from pyredis_cluster.cli import garbage_collection
from pyredis_cluster.cli.chores import SlicedChores
from pyredis_cluster.keyspace.chores import MANY_KEYS
from pyredis_cluster.keyspace.types.string import String
from tests.support.inloop import peer, serving, until
from tests.support.wire import encode
from tests.unit.cli.test_garbage_collection import FakeCollector

FAR_MS = 4_000_000_000_000


def filled(server, expire_ms=FAR_MS):
    """Give a server chores and many keys. Returns its database."""
    keyspace = server.state.keyspace
    keyspace.chores = SlicedChores(server, lambda: None)
    db = keyspace.databases[0]
    for number in range(MANY_KEYS):
        db.add(b"%d" % number, String(b"old"))
        db.set_expire(b"%d" % number, expire_ms)
    return db


async def test_a_lazy_flush_frees_old_keys_in_the_background_and_keeps_keys_added_meanwhile():
    async with serving() as server:
        db = filled(server)
        db.scan(0, 1)
        old = [db.values, db.expires, db.deadlines, db.scan_index().picks()]
        assert db.clear_lazily() == MANY_KEYS
        assert all(old)
        db.add(b"1", String(b"new"))
        await until(lambda: not any(old))
        assert db.scan(0, 10) == (0, [b"1"])


async def test_bgsave_still_saves_keys_that_are_flushed_while_it_runs(tmp_path):
    async with serving(dir=str(tmp_path)) as server, peer(server) as client:
        filled(server)
        client.send(encode(["BGSAVE"]) + encode(["FLUSHDB", "ASYNC"]))
        assert [await client.read(), await client.read()][1] == b"+OK\r\n"
        await until(lambda: not server.background.is_active)
        assert (tmp_path / "dump.rdb").read_bytes().count(b"\x03old") == MANY_KEYS


async def test_rebuilding_the_expiry_heap_loses_no_ttl_while_keys_change():
    async with serving() as server:
        db = filled(server)
        outdated = db.deadlines
        for later_ms in range(MANY_KEYS + 100):
            db.set_expire(b"1", FAR_MS + later_ms)
        assert len(db.deadlines) < 100
        db.discard(b"2")
        await until(lambda: not outdated)
        assert {(when_ms, key) for key, when_ms in db.expires.items()} <= set(db.deadlines)
        assert len(db.deadlines) < MANY_KEYS + 100


@pytest.mark.parametrize("has_new_key", [False, True])
@pytest.mark.parametrize("policy", ["volatile-lru", "volatile-ttl", "volatile-random"])
async def test_eviction_picks_an_existing_key_while_the_expiry_heap_is_being_rebuilt(policy, has_new_key):
    async with serving(maxmemory_policy=policy) as server:
        db = filled(server)
        for number in range(10, MANY_KEYS):
            db.discard(b"%d" % number)
        db.set_expire(b"1", FAR_MS + 1)
        assert not db.deadlines
        if has_new_key:
            db.add(b"new", String(b"new"))
            db.set_expire(b"new", FAR_MS + 2)
        _, key = server.state.eviction.evictor.pick()
        assert db.values[key].data == b"old"


@pytest.mark.parametrize("is_paused", [False, True])
async def test_an_unfinished_expiry_cycle_continues_without_the_cron_only_if_expiry_is_not_paused(is_paused):
    async with serving() as server:
        server.pause_cron(True)
        db = filled(server, expire_ms=1)
        state = server.state
        state.expiry.run(10**12, state.settle_alone)
        left = len(db.values)
        assert 0 < left < MANY_KEYS
        state.keyspace.expiry_paused = is_paused
        await until(lambda: state.expiry.time_cap_reached_count or not db.values)
        assert len(db.values) == (left if is_paused else 0)


async def test_a_slow_continuation_of_an_expiry_cycle_is_recorded_by_the_latency_monitor():
    async with serving(latency_monitor_threshold=500) as server:
        server.pause_cron(True)
        db = filled(server, expire_ms=1)
        state = server.state
        state.expiry.run(10**12, state.settle_alone)
        assert db.values
        assert not state.latency.events
        state.expiry._monotonic_ns = itertools.count(0, 10**9).__next__
        await until(lambda: b"expire-cycle" in state.latency.events)


async def test_a_scan_still_returns_every_key_if_the_index_for_randomkey_is_built_midway():
    async with serving() as server:
        db = filled(server)
        cursor, found = db.scan(0, 100)
        db.discard(min(db.values.keys() - found))
        db.scan_index()
        assert sorted(found + db.scan(cursor, MANY_KEYS)[1]) == sorted(db.values)


async def test_a_burst_of_writes_triggers_exactly_one_garbage_collection(monkeypatch):
    collector = FakeCollector()
    collector.isenabled = lambda: True
    monkeypatch.setattr(garbage_collection, "gc", collector)
    async with serving(hz=500) as server:
        garbage_collection.ShortCollections(asyncio.get_running_loop(), [server]).watch_server(server)
        server.state.keyspace.dirty += 5000
        await until(lambda: server.cron.runs > 20)
        assert collector.calls == ["collect"]
