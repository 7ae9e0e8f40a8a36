"""Reading RDB data while it arrives."""

from __future__ import annotations

import pytest

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.persistence.rdb.arriving import ArrivingData
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.reader import RdbReader
from tests.support.rdb import Loaded, entry, file, length, load, string, strings
from tests.support.rdb_forms import all_forms


class Arrival:
    """A reader whose data arrive in pieces.

    `held` gets True whenever the sender is told to wait, and False when it may go on.
    """

    def __init__(self, **options: bool) -> None:
        self.held: list[bool] = []
        self.data = ArrivingData(self.held.append)
        self.loaded = Loaded()
        self.reader = RdbReader(self.data, self.loaded, EncodingLimits(), **options)

    def read(self) -> bool:
        """Read until more data is needed. Returns whether everything was read."""
        while not (is_done := self.reader.advance(50)):
            if self.reader.is_short:
                return False
        return is_done

    def keys(self) -> list[bytes]:
        return list(self.loaded.keyspace.databases[0].values)


@pytest.mark.parametrize("piece_bytes", [1, 7, 1000, 1 << 20])
@pytest.mark.level(2)
def test_pieces_of_any_size(piece_bytes: int) -> None:
    data = all_forms()
    arrival = Arrival()
    assert not arrival.read()
    for start in range(0, len(data), piece_bytes):
        assert not arrival.read()
        arrival.data.append(data[start : start + piece_bytes])
    assert arrival.read()
    assert arrival.loaded.key_digests() == load(data).key_digests()
    assert arrival.reader.position == len(data)


def test_each_key_is_loaded_as_soon_as_it_is_there() -> None:
    data = file(*(entry(0, b"key:%d" % number, string(b"value")) for number in range(5)))
    arrival = Arrival()
    arrival.data.append(data[: data.index(b"key:3") + 2])
    assert not arrival.read()
    assert arrival.keys() == [b"key:0", b"key:1", b"key:2"]


def test_end_in_the_middle_is_an_error() -> None:
    data = file(entry(0, b"a", string(b"1")), entry(0, b"b", string(b"2")))
    for end in range(len(data)):
        arrival = Arrival()
        arrival.data.append(data[:end])
        assert not arrival.read()
        arrival.data.complete()
        with pytest.raises(RdbError) as caught:
            arrival.read()
        assert caught.value.is_short


def test_wrong_checksum_is_an_error() -> None:
    data = file(*(entry(0, b"key:%d" % number, string(b"v" * 60)) for number in range(100)), checksum=1)
    arrival = Arrival()
    arrival.data.append(data)
    with pytest.raises(RdbError, match="CRC"):
        arrival.read()


@pytest.mark.parametrize("check_crc", [True, False])
def test_sender_waits_while_much_is_unread(check_crc: bool) -> None:
    data = file(*(entry(0, b"key:%d" % number, string(b"v" * 5000)) for number in range(500)))
    arrival = Arrival(check_crc=check_crc)
    arrival.data.append(data[:1_000_000])
    assert arrival.held == []
    arrival.data.append(data[1_000_000:1_100_000])
    assert arrival.held == [True]
    assert not arrival.read()
    assert arrival.held == [True, False]


def test_a_key_that_exceeds_the_limit_arrives_completely() -> None:
    members = [b"%06d" % number + b"x" * 100 for number in range(30_000)]
    data = file(entry(2, b"large", length(len(members)) + strings(*members)), entry(0, b"k", string(b"v")))
    arrival = Arrival()
    rounds = 0
    for start in range(0, len(data), 100_000):
        arrival.data.append(data[start : start + 100_000])
        assert arrival.held[-1:] != [True] or not arrival.reader.is_short
        if not arrival.reader.is_short:
            rounds += 1
            arrival.read()
    assert rounds < 12, "a large key is not read again for each piece"
    arrival.data.complete()
    assert arrival.read()
    assert arrival.keys() == [b"large", b"k"]
