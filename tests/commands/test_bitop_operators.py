"""The operations that Redis 8.2 adds to BITOP."""

import pytest

from tests.support.inprocess import Harness


@pytest.mark.parametrize(
    ("operation", "expected"),
    [("DIFF", 0b00010000), ("DIFF1", 0b00001110), ("ANDOR", 0b11100000), ("ONE", 0b00010110)],
)
def test_truth_tables(operation, expected):
    redis = Harness(redis_version="8.2")
    for key, bits in (("x", 0b11110000), ("y", 0b11001100), ("z", 0b10101010)):
        redis.run(f"BITFIELD {key} SET u8 0 {bits}")
    assert redis.run(f"BITOP {operation} result x y z") == 1
    assert redis.run("GET result") == bytes([expected])
