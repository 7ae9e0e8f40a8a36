"""Decompressing LZF."""

from __future__ import annotations

import random
import sys

import pytest

from pyredis_cluster.persistence.rdb import lzf
from pyredis_cluster.persistence.rdb.lzf import decompress


@pytest.fixture(autouse=True, params=["library", "python"])
def _implementation(request, monkeypatch):
    if request.param == "library":
        pytest.importorskip("lzf")
    else:
        monkeypatch.setitem(sys.modules, "lzf", None)
    monkeypatch.setattr(lzf, "_library", lzf._library.__wrapped__)


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"", b""),
        (b"\x00a", b"a"),
        (b"\x1f" + bytes(range(32)), bytes(range(32))),
        (b"\x02abc\x20\x02", b"abcabc"),
        (b"\x00a\xe0\x57\x00", b"a" + b"a" * 96),
        (b"\x01ab\xa0\x01", b"ab" + b"ababababab"[:7]),
        (b"\x02abc\x20\x00", b"abcccc"),
        (b"\x1f" + b"x" * 32 + b"\x1f" + b"y" * 32 + b"\xc0\x3f", b"x" * 32 + b"y" * 32 + b"x" * 8),
    ],
)
def test_instructions(data: bytes, expected: bytes) -> None:
    assert decompress(data, len(expected)) == expected


@pytest.mark.parametrize(
    ("data", "length"),
    [
        (b"\x00a", 2),
        (b"\x00a", 0),
        (b"\x05ab", 2),
        (b"\x05ab", 6),
        (b"\x20\x00", 3),
        (b"\x00a\x20\x01", 4),
        (b"\x00a\x20", 4),
        (b"\x00a\xe0", 4),
        (b"\x00a\xe0\x05", 15),
        (b"\x00a\xe0\xff\x00", 100),
        (b"\x00a", 1 << 62),
    ],
)
def test_nonsense_is_refused(data: bytes, length: int) -> None:
    with pytest.raises(ValueError, match=r".+"):
        decompress(data, length)


def test_damaged_data_gives_the_same_result_as_in_python() -> None:
    def result(function, data, length):
        try:
            return function(data, length)
        except ValueError:
            return None

    chooser = random.Random(1)
    for _ in range(1000):
        data = bytearray(b"\x02abc\x20\x02\xe0\x01\x03\x00z")
        data[chooser.randrange(len(data))] = chooser.randrange(256)
        damaged = bytes(data[: chooser.choice((4, 7, 9, 11, 11))]), chooser.choice((3, 16, 17, 17))
        assert result(decompress, *damaged) == result(lzf.decompress_in_python, *damaged)


def test_far_references() -> None:
    text = bytes(range(256)) * 32
    runs = b"".join(b"\x1f" + text[start : start + 32] for start in range(0, len(text), 32))
    assert decompress(runs + b"\xff\x00\xff", len(text) + 9) == text + text[:9]
