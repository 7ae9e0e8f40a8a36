"""The languages of Search, which the installed version of snowballstemmer must know."""

from __future__ import annotations

from pyredis_cluster.modules.search.schema.definition import LANGUAGES
from pyredis_cluster.modules.search.text.words import stem_of


def test_each_supported_language_has_a_stemmer() -> None:
    supported = [language for language in LANGUAGES if language != "chinese"]
    assert {stem_of(b"42", language) for language in supported} == {b"42"}
