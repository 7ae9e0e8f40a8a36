"""Compressing with liblzf, and what is written without it."""

from __future__ import annotations

import random
import sys
from types import ModuleType

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyredis_cluster.persistence.rdb import lzf
from pyredis_cluster.persistence.rdb.encode_strings import encode_raw_string, encode_string
from pyredis_cluster.persistence.rdb.lzf import compress, decompress_in_python, slow_load_advice

pytest.importorskip("lzf")


def check(data: bytes) -> bytes | None:
    packed = compress(data)
    if packed is not None:
        assert decompress_in_python(packed, len(data)) == data
        assert len(packed) <= len(data) - 4
    return packed


PIECES = st.lists(
    st.one_of(
        st.binary(max_size=40),
        st.tuples(st.binary(min_size=1, max_size=12), st.integers(1, 60)).map(lambda pair: pair[0] * pair[1]),
    ),
    max_size=12,
).map(b"".join)


@given(st.binary(max_size=20), st.binary(min_size=1, max_size=1), st.integers(0, 300), st.binary(max_size=20))
def test_padded_strings_expand_to_the_same(head: bytes, byte: bytes, count: int, tail: bytes) -> None:
    check(head + byte * count + tail)


@given(PIECES)
def test_expands_to_the_same(data: bytes) -> None:
    check(data)


@given(st.integers(1, 8), st.integers(21, 5000), st.randoms(use_true_random=True))
def test_expands_to_the_same_with_few_letters(letters: int, size: int, rnd: random.Random) -> None:
    check(bytes(rnd.choices(range(letters), k=size)))


@pytest.mark.parametrize("size", [21, 22, 29, 263, 264, 265, 266, 267, 300, 8191, 8192, 8193, 70_000])
def test_runs_of_one_byte_shrink_to_next_to_nothing(size: int) -> None:
    packed = check(b"x" * size)
    assert packed is not None
    assert len(packed) <= 10 + size // 80


@pytest.mark.parametrize("size", [128, 300, 9_000, 100_000])
def test_periods_shrink(size: int) -> None:
    data = (b"the quick brown fox " * size)[:size]
    packed = check(data)
    assert packed is not None
    assert len(packed) < 35 + size // 60


def test_looks_no_further_back_than_the_format_reaches() -> None:
    block = random.Random(1).randbytes(9000)
    assert check(block + block) is None


@pytest.mark.parametrize("size", [0, 1, 20, 21, 100, 10_000])
def test_noise_is_left_alone(size: int) -> None:
    assert check(random.Random(size).randbytes(size)) is None


def test_twenty_bytes_are_never_compressed() -> None:
    assert compress(b"x" * 20) is None


def test_takes_a_bytearray() -> None:
    assert decompress_in_python(compress(bytearray(b"x" * 100)), 100) == b"x" * 100


def test_there_is_no_advice_with_the_library() -> None:
    assert slow_load_advice() == ""


@pytest.mark.parametrize("module", [None, ModuleType("lzf")], ids=["missing", "another package"])
def test_strings_stay_uncompressed_without_the_library(module, monkeypatch) -> None:
    monkeypatch.setitem(sys.modules, "lzf", module)
    monkeypatch.setattr(lzf, "_library", lzf._library.__wrapped__)
    assert encode_string(b"x" * 100, True) == encode_raw_string(b"x" * 100)
    assert "pip install python-neo-lzf" in slow_load_advice()


def test_the_library_decompresses_large_strings_too(monkeypatch) -> None:
    monkeypatch.delattr(lzf, "decompress_in_python")
    literal = b"x" * 32
    assert lzf.decompress((b"\x1f" + literal) * 400_000, 32 * 400_000) == literal * 400_000
