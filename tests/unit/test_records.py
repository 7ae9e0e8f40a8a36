"""Records behave like dataclasses."""

from dataclasses import FrozenInstanceError, replace

import pytest

from pyredis_cluster.records import record


@record(frozen=True)
class Address:
    host: str
    port: int = 6379


@record()
class Draft:
    host: str
    port: int = 6379


def test_records_are_compared_and_shown_by_their_fields():
    assert Address("a") == Address("a", 6379) != replace(Address("a"), port=1)
    assert Address("a") != Draft("a")
    assert repr(Draft("a")) == "Draft(host='a', port=6379)"


def test_only_frozen_records_have_a_hash():
    assert len({Address("a"), Address("a"), Address("b")}) == 2
    with pytest.raises(FrozenInstanceError):
        Address("a").port = 1
    with pytest.raises(TypeError, match="unhashable"):
        hash(Draft("a"))
