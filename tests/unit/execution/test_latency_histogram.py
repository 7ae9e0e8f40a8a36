"""Latencies are rounded to the same values as by the HDR histogram in Redis."""

import pytest

from pyredis_cluster.execution.monitoring.latency_histogram import (
    Counts,
    distribution,
    limit_size,
    percentile_us,
)


@pytest.mark.parametrize(
    ("duration_us", "low", "high"),
    # As Redis 7.2.5 showed them for commands that took 6, 48 and 10,050 microseconds.
    [(6, 5.984, 6.015), (48, 47.872, 48.127), (10_050, 10027.008, 10092.543), (0, 0.001, 0.001)],
)
def test_limits_of_the_buckets(duration_us: int, low: float, high: float) -> None:
    counts = Counts(int, {duration_us: 3})
    assert [percentile_us(counts, each) for each in (0, 50, 100)] == [low, high, high]


def test_percentiles_and_distribution() -> None:
    counts = Counts(int, {1: 98, 10: 1, 5_000_000: 1})
    assert [int(percentile_us(counts, each)) for each in (50, 99, 99.9)] == [1, 10, 1_002_438]
    assert distribution(counts) == {1: 98, 16: 99, 1_073_741: 100}


@pytest.mark.level(2)
def test_many_different_durations_share_buckets() -> None:
    counts = Counts(int, dict.fromkeys(range(100_000), 1))
    percentiles = [percentile_us(counts, each) for each in range(101)]
    steps = distribution(counts)
    limit_size(counts)
    assert len(counts) < 2048
    assert [percentile_us(counts, each) for each in range(101)] == percentiles
    assert distribution(counts) == steps
