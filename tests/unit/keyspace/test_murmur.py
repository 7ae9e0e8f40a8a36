"""Hashes are those of MurmurHash64A, whether computed one by one or together."""

from __future__ import annotations

import random

import pytest

from pyredis_cluster.keyspace.murmur import chained_hashes, hash_of, hashes_of


@pytest.mark.parametrize(
    ("element", "expected"),
    [
        (b"", 0xD8DFEA6585BC9732),
        (b"a", 0x53D2470A9B43B1A7),
        (b"12345678", 0x95EBB86389132953),
        (b"visitor:000000012345", 0x2E0DE1588C826BA4),
        (b"x" * 300, 0xCF4206D6E84AAABD),
    ],
)
def test_known_hashes(element: bytes, expected: int) -> None:
    """The expected hashes are from `std::_Hash_bytes` of libstdc++, which is the same function."""
    assert hash_of(element) == expected


def test_chained_hashes_are_those_of_two_calls() -> None:
    for element in map(random.Random(1).randbytes, range(40)):
        first = hash_of(element, 7)
        assert chained_hashes(element, 7) == (first, hash_of(element, first))


@pytest.mark.parametrize("longest", [0, 7, 8, 9, 40, 300])
@pytest.mark.parametrize("count", [0, 1, 16, 50, 500])
def test_many_elements_get_the_hashes_that_each_has_alone(count: int, longest: int) -> None:
    chance = random.Random(count + longest)
    lengths = [chance.randint(0, longest) for _ in range(count)]
    elements = [chance.choice([chance.randbytes(length), b"\xff" * length]) for length in lengths]
    assert list(hashes_of(elements)) == [hash_of(element) for element in elements]
