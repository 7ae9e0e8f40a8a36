"""Records behave like dataclasses."""

import copy
from dataclasses import FrozenInstanceError, field, replace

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


def test_frozen_records_can_be_copied():
    assert copy.deepcopy(Address("a", 1)) == Address("a", 1)


def test_a_derived_record_has_its_own_fields_whichever_is_made_first():
    @record(frozen=True)
    class Base:
        names: list = field(default_factory=list)

    @record(frozen=True)
    class Derived(Base):
        port: int = 6379

    assert Base().names == []
    assert Derived(port=1) == Derived([], 1)
    assert Derived().names is not Derived().names
    with pytest.raises(TypeError, match=r"Base.__init__\(\) got an unexpected keyword argument 'port'"):
        Base(port=1)
