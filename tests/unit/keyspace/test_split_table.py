"""Large tables are split into small dicts, and work as before for SCAN, eviction and snapshots."""

from random import Random

import pytest

from pyredis_cluster.keyspace import database
from pyredis_cluster.keyspace.keyspace import Keyspace
from pyredis_cluster.keyspace.memory import MemoryLedger
from pyredis_cluster.keyspace.split_table import SplitTable, dicts_of
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.persistence.loading import KeyspaceSink
from pyredis_cluster.persistence.rdb.form import RdbOptions, RdbSnapshot, rdb_at_once
from pyredis_cluster.persistence.rdb.reader import RdbReader

SPLIT_AT = 50
FAR_MS = 4_000_000_000_000
OPTIONS = RdbOptions(compress=False, checksum=True)


class Chores:
    """Keeps long tasks until `finish` runs them."""

    def __init__(self):
        self.tasks = []
        self.add = self.tasks.append

    def table_created(self):
        pass

    def finish(self):
        while self.tasks:
            list(self.tasks.pop(0))


@pytest.fixture(autouse=True)
def split_early(monkeypatch):
    monkeypatch.setattr(database, "SPLIT_AT", SPLIT_AT)
    monkeypatch.setattr(database, "MANY_KEYS", SPLIT_AT)


def new_database(keys=0):
    keyspace = Keyspace(2, Random(1))
    keyspace.chores = Chores()
    db = keyspace.databases[0]
    fill(db, range(keys))
    return db


def fill(db, numbers):
    for number in numbers:
        db.add(b"%d" % number, String(b"old"))
        if number % 2:
            db.set_expire(b"%d" % number, FAR_MS + number)


def change_one(db, random, keys):
    """Change a random key as commands do. Returns it if it was deleted."""
    key, choice = b"%d" % random.randrange(keys), random.randrange(5)
    value = db.write(key, String)
    if value is None or choice == 0:
        random.choice((db.put, db.add_replacing))(key, String(b"put"))
    elif choice == 1:
        value.data += b"!"
    elif choice == 2:
        db.set_expire(key, FAR_MS + random.randrange(keys))
    elif choice == 3:
        db.remove_expire(key)
    else:
        db.discard(key)
        return key
    return None


def content(db):
    return {key: (value.data, db.expires.get(key)) for key, value in db.values.items()}


def loaded(data):
    db = new_database()
    reader = RdbReader(data, KeyspaceSink(db.keyspace, drops_expired=False), db.keyspace.limits)
    assert reader.advance(len(data))
    return db


def test_a_split_table_behaves_like_a_dict():
    random = Random(1)
    plain = {b"%d" % number: number for number in range(100)}
    table = SplitTable(plain.copy())
    for step in range(5000):
        key = b"%d" % random.randrange(400)
        name, *arguments = random.choice(
            [
                ("get",),
                ("get", -1),
                ("pop", None),
                ("setdefault", step),
                ("__setitem__", step),
                ("__contains__",),
            ]
        )
        assert getattr(table, name)(key, *arguments) == getattr(plain, name)(key, *arguments)
        assert len(table) == len(plain)
    assert sorted(table.items()) == sorted(plain.items())
    assert list(table.values()) == [table[key] for key in table]
    for method in (table.__getitem__, table.pop, table.__delitem__):
        with pytest.raises(KeyError):
            method(b"missing")


def test_no_dict_grows_beyond_the_limit():
    db = new_database()
    ledger = db.keyspace.ledger = MemoryLedger(db.keyspace, lambda: None)
    fill(db, range(3000))
    for key in db.values:
        ledger.note(db, key)
    for table, size in ((db.values, 3000), (db.expires, 1500), (db.sizes, 3000)):
        assert len(table) == size
        assert max(map(len, dicts_of(table))) <= SPLIT_AT
    assert MemoryLedger(db.keyspace, lambda: None).total == ledger.total
    assert isinstance(db.sizes, SplitTable)


def test_a_server_in_a_test_keeps_plain_dicts():
    db = Keyspace(1, Random(1)).databases[0]
    fill(db, range(300))
    assert type(db.values) is type(db.expires) is dict


@pytest.mark.parametrize("count", [1, 7, 500])
@pytest.mark.parametrize("keys_before", [40, 600], ids=["split meanwhile", "split before"])
@pytest.mark.parametrize("has_picked", [False, True])
def test_a_scan_returns_each_lasting_key(count, keys_before, has_picked):
    random = Random(count)
    db = new_database(keys_before)
    if has_picked:
        db.scan_index().random(random)
    lasting = set(db.values)
    cursor, found = db.scan(0, min(count, 30))
    fill(db, range(keys_before, 1000))
    while cursor:
        lasting -= {change_one(db, random, 1000) for _ in range(5)}
        cursor, more = db.scan(cursor, count)
        assert len(more) <= 2 * count + 5
        assert all(key in db.values for key in more)
        found += more
    assert lasting <= set(found)
    assert sorted(db.listed_keys()) == sorted(db.values)


@pytest.mark.parametrize("left", [[], [b"3"], [b"300"], [b"3", b"300"]])
def test_the_last_keys_of_a_split_table_are_scanned_and_picked(left):
    random = Random(1)
    db = new_database(400)
    db.scan_index().sample(random, 1000)
    for key in set(db.values) - set(left):
        db.discard(key)
    cursor, found = db.scan(0, 10)
    assert (cursor, sorted(found)) == (0, left)
    assert not left or sorted(set(db.scan_index().sample(random, 100))) == left


def test_random_picks_come_from_old_and_new_keys_alike():
    picks = new_database(4 * SPLIT_AT).scan_index().sample(Random(1), 4000)
    assert 850 < sum(int(key) < SPLIT_AT for key in picks) < 1150


@pytest.mark.parametrize("flush", [None, "clear", "clear_lazily"])
@pytest.mark.parametrize("keys", [40, 2000], ids=["split meanwhile", "split before"])
def test_a_snapshot_has_the_keys_of_its_start(keys, flush):
    random = Random(keys)
    db = new_database(keys)
    before = content(db)
    snapshot = RdbSnapshot(db.keyspace, OPTIONS)
    pieces = []
    while (piece := snapshot.next_piece(100)) is not None:
        pieces.append(piece)
        for _ in range(5 if len(pieces) > 5 else 100):
            change_one(db, random, 3000)
        if flush and len(pieces) == 4:
            getattr(db, flush)()
        db.keyspace.chores.finish()
    assert snapshot.keys_done == keys
    assert content(loaded(b"".join(pieces))) == before


def test_another_snapshot_may_follow_an_abandoned_one():
    db = new_database(300)
    RdbSnapshot(db.keyspace, OPTIONS).abandon()
    db.discard(b"299")
    snapshot = RdbSnapshot(db.keyspace, OPTIONS)
    assert content(loaded(b"".join(iter(lambda: snapshot.next_piece(1000), None)))) == content(db)


def test_loaded_keys_are_split():
    db = new_database(1000)
    again = loaded(b"".join(rdb_at_once(db.keyspace, OPTIONS)))
    assert content(again) == content(db)
    assert max(map(len, dicts_of(again.values) + dicts_of(again.expires))) <= SPLIT_AT


def test_the_heap_of_deadlines_is_rebuilt_from_all_parts():
    db = new_database(1000)
    outdated = db.deadlines
    while db.deadlines is outdated:
        db.set_expire(b"1", FAR_MS + len(outdated))
    db.keyspace.chores.finish()
    assert sorted(db.deadlines) == sorted((when_ms, key) for key, when_ms in db.expires.items())
