"""Positions as scores of sorted sets, and searches that only look at nearby cells of the grid."""

from __future__ import annotations

import random

import pytest

from pyredis_cluster.keyspace.geo_area import Area
from pyredis_cluster.keyspace.geo_search import nearest, search
from pyredis_cluster.keyspace.geohash import (
    MAX_LATITUDE,
    distance_m,
    geohash,
    latitude_distance_m,
    position_of,
    score_of,
    separate,
    separate_all,
)
from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.partial_sort import partial_sort
from pyredis_cluster.keyspace.types.sorted_set import SortedSet

PALERMO = 3479099956230698


def test_a_place_and_its_score() -> None:
    assert score_of(13.361389, 38.115556) == PALERMO
    place = position_of(float(PALERMO))
    assert place == pytest.approx((13.361389, 38.115556), abs=1e-5)
    assert geohash(*place) == b"sqc8b49rny0"
    assert distance_m(*place, *position_of(3479447370796909.0)) == pytest.approx(166274.1516, abs=1e-4)


def test_many_scores_are_separated_as_one_is() -> None:
    chance = random.Random(1)
    for count in (1, 2, 3, 100, 1000):
        scores = [float(chance.randrange(1 << 52)) for _ in range(count)]
        assert list(zip(*separate_all(scores), strict=True)) == [separate(int(score)) for score in scores]


def _index(chance: random.Random, count: int) -> SortedSet:
    scores = {}
    for number in range(count):
        latitude = chance.choice([chance.uniform(-MAX_LATITUDE, MAX_LATITUDE), chance.gauss(0, 5)])
        longitude = chance.choice([chance.uniform(-180, 180), chance.gauss(0, 5), 180.0, -180.0])
        scores[b"m%d" % number] = float(score_of(longitude, latitude))
    return SortedSet.of(scores, EncodingLimits())


@pytest.mark.parametrize("is_box", [False, True])
@pytest.mark.level(2)
def test_no_member_in_the_cells_is_left_out(is_box: bool) -> None:
    """A search finds the same members in the same order as a reference that checks every member."""
    chance = random.Random(2)
    index = _index(chance, 3000)
    for _ in range(150):
        longitude, latitude = chance.choice([(0.0, 0.0), position_of(float(chance.randrange(1 << 52)))])
        size = 10 ** chance.uniform(0, 4.3)
        area = Area(longitude, latitude, 1000.0, radius=size, width=size, height=size / 2, is_box=is_box)
        found = [entry for _, entry in search(index, area)]
        expected = []
        for low, end in area.score_ranges():
            for score, member in index.between(float(low), float(end)):
                x, y = position_of(score)
                if is_box:
                    is_in = (
                        latitude_distance_m(y, latitude) <= size * 250
                        and distance_m(x, y, longitude, y) <= size * 500
                    )
                else:
                    is_in = distance_m(longitude, latitude, x, y) <= size * 1000
                if is_in:
                    expected.append((score, member))
        assert found == expected
        assert [entry for _, entry in search(index, area, 3)] == expected[:3]


def test_the_nearest_come_first() -> None:
    chance = random.Random(3)
    found = search(_index(chance, 500), Area(0.0, 0.0, 1000.0, radius=5000.0))
    distances = sorted(distance for distance, _ in found)
    assert [distance for distance, _ in nearest(found, None, descending=False)] == distances
    assert [distance for distance, _ in nearest(found, 7, descending=False)] == distances[:7]
    assert [distance for distance, _ in nearest(found, 7, descending=True)] == distances[:-8:-1]


def test_partial_sort_with_equal_keys() -> None:
    chance = random.Random(4)
    for _ in range(300):
        keys = [float(chance.randrange(1, 12)) for _ in range(chance.randrange(100))]
        count = chance.randrange(len(keys) + 2)
        places = partial_sort(keys, count)
        assert [keys[place] for place in places] == sorted(keys)[:count]
        assert len(set(places)) == len(places)
