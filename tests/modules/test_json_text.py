"""How numbers are read from JSON text, and how they are written."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyredis_cluster.modules.json import text
from pyredis_cluster.modules.json.numbers import read_double


@given(st.sampled_from(["", "-"]), st.integers(0, 10**9), st.text("0123456789", min_size=1, max_size=14))
def test_an_exponent_of_zero_does_not_change_the_rounding(sign: str, whole: int, fraction: str) -> None:
    number = f"{sign}{whole}.{fraction}"
    assert read_double(number).hex() == read_double(f"{number}e0").hex()


@pytest.mark.parametrize("document", [b"1e21", b"[1e-7]", b"[1e300,1]", b'{"a":1e21}', b'["1e+21,"]'])
def test_exponents_keep_their_spelling_in_every_place(document: bytes) -> None:
    assert text.compact(text.parse(document)) == document


def test_a_uuid_does_not_start_the_slow_search_for_exponents(monkeypatch) -> None:
    monkeypatch.delattr(text, "_STRING_OR_SCIENTIFIC")
    document = b'["0b54a91e-1234-4c1e-8012-5f0c6d7e8a9b"]'
    assert text.compact(text.parse(document)) == document
