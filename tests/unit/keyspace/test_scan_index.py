"""SCAN returns each element once, even if others are added and removed meanwhile."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from pyredis_cluster.keyspace.scan_index import ScanIndex


def walk(index: ScanIndex, count: int, between: object = None) -> Counter[bytes]:
    """How often a whole scan returns each element. `between` is called after each step."""
    seen: Counter[bytes] = Counter()
    cursor = 0
    while True:
        cursor, found = index.scan(cursor, count)
        assert len(found) <= count
        seen.update(found)
        if not cursor:
            return seen
        if callable(between):
            between()


@pytest.mark.parametrize("seed", range(20))
def test_what_stays_is_returned_once(seed: int) -> None:
    rng = random.Random(seed)
    stays = {b"stays:%d" % number for number in range(200)}
    others = [b"other:%d" % number for number in range(200)]
    index = ScanIndex([*stays, *others])
    there = set(others)

    def change() -> None:
        for _ in range(rng.randrange(40)):
            element = rng.choice(others)
            if element in there:
                index.discard(element)
                there.discard(element)
            else:
                index.add(element)
                there.add(element)

    for _ in range(5):
        seen = walk(index, rng.randrange(1, 30), change)
        assert {element: seen[element] for element in stays} == dict.fromkeys(stays, 1)
        assert walk(index, 7) == dict.fromkeys(stays | there, 1)


def test_deleting_what_was_returned_ends_with_nothing_left() -> None:
    index = ScanIndex([b"%d" % number for number in range(1000)])
    calls = cursor = 0
    while True:
        cursor, found = index.scan(cursor, 10)
        calls += 1
        for element in found:
            index.discard(element)
        if not cursor:
            break
    assert len(index) == 0
    assert calls == 100


def test_a_queue_does_not_grow_without_bound() -> None:
    index = ScanIndex([b"%d" % number for number in range(100)])
    index.scan(0, 10)
    for number in range(100, 10_000):
        index.add(b"%d" % number)
        index.discard(b"%d" % (number - 100))
    assert index.walk is not None
    assert len(index.walk.elements) < 400
    assert len(walk(index, 10)) == 100
