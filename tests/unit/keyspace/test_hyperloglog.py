"""HyperLogLogs have the same bytes as in real Redis, and both encodings agree."""

from __future__ import annotations

import random

import pytest

from pyredis_cluster.keyspace import hyperloglog as hll
from pyredis_cluster.keyspace import murmur
from pyredis_cluster.keyspace.hyperloglog_check import check_hyperloglogs
from pyredis_cluster.protocol.errors import CommandError

SPARSE_BYTES = 3000


def _elements(count: int) -> list[bytes]:
    return [b"element:%d" % number for number in range(count)]


def _with(elements: list[bytes], most_sparse_bytes: int = SPARSE_BYTES) -> bytearray:
    data = hll.new()
    hll.add(data, elements, most_sparse_bytes)
    return data


def test_the_bytes_are_those_of_redis() -> None:
    data = _with([b"a", b"b", b"foo", b"a longer element"])
    assert bytes(data) == b"HYLL\1" + bytes(10) + b"\x80C\xf4\x80X\xbd\x90T\xf1\x84K\xfb\x80BZ"


@pytest.mark.parametrize("count", [0, 1, 10, 300, 900, 1100, 5000])
def test_both_encodings_hold_the_same_registers(count: int) -> None:
    sparse, dense = _with(_elements(count), 1 << 20), hll.new()
    hll.make_dense(dense)
    hll.add(dense, _elements(count), 0)
    assert (hll.is_sparse(sparse), hll.is_sparse(dense)) == (True, False)
    assert hll.registers(sparse) == hll.registers(dense)
    assert hll.count_and_cache(sparse) == hll.count_and_cache(dense)
    assert hll.cached_count(dense) == hll.count_registers(hll.registers(dense))
    hll.make_dense(sparse)
    assert sparse == dense


def test_it_becomes_dense_where_the_runs_take_too_much() -> None:
    assert hll.is_sparse(_with(_elements(100), 300))
    assert not hll.is_sparse(_with(_elements(200), 300))
    assert len(_with(_elements(5000))) == 12304


def test_merging_gives_what_adding_gives() -> None:
    elements = _elements(3000)
    left, right = _with(elements[:2000]), _with(elements[1000:])
    both = hll.highest(hll.registers(left), hll.registers(right))
    assert both == hll.registers(_with(elements))
    merged = _with(elements[:50])
    hll.merge(merged, hll.highest(hll.registers(merged), both), SPARSE_BYTES, dense=False)
    assert not hll.is_sparse(merged)
    assert hll.registers(merged) == both
    assert hll.cached_count(merged) is None


@pytest.mark.parametrize("runs", [b"", b"\x7f\xfe", b"\x7f\xff\x00", b"\x7f", b"\x7f\xfc\x83", b"\x80"])
def test_runs_that_do_not_add_up_are_refused(runs: bytes) -> None:
    data = bytearray(b"HYLL\1" + bytes(10) + b"\x80" + runs)
    assert hll.is_valid(data)
    for use in (hll.registers, hll.make_dense, hll.count_and_cache):
        with pytest.raises(CommandError, match="INVALIDOBJ"):
            use(data)


@pytest.mark.level(2)
def test_the_self_test_passes_and_finds_faults(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pyredis_cluster.keyspace.hyperloglog_check._MOST_ELEMENTS", 1000)
    check_hyperloglogs(random.Random(1), SPARSE_BYTES)
    monkeypatch.setattr(murmur, "hashes_of", lambda elements: [4 << 14 | each[0] for each in elements])
    with pytest.raises(CommandError, match="TESTFAILED Too big error"):
        check_hyperloglogs(random.Random(1), SPARSE_BYTES)


@pytest.mark.parametrize("seed", range(12))
def test_marks_and_skips_do_not_change_the_bytes(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Hashes crowd into few registers with low values, so that many runs are split and joined."""
    chance = random.Random(seed)
    registers = range(chance.randrange(8000), hll.REGISTERS)[: chance.choice([200, 1000, 16000])]
    hashes = [chance.choice(registers) | 1 << 14 + chance.choice([0, 0, 0, 1, 20]) for _ in range(600)]
    monkeypatch.setattr(murmur, "hashes_of", iter)
    together, one_by_one = hll.new(), hll.new()
    changes = hll.add(together, hashes[:300], SPARSE_BYTES) + hll.add(together, hashes[300:], SPARSE_BYTES)
    monkeypatch.setattr(hll, "_FAR_BYTES", 1 << 20)
    assert sum(hll.add(one_by_one, [each], SPARSE_BYTES) for each in hashes) == changes
    assert hll.is_sparse(together)
    assert together == one_by_one
