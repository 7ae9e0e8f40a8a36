"""Splits texts into words and tags, and finds the other forms under which a word is indexed."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

from pyredis_cluster.warm_up import import_late

STEM, SOUND, SYNONYM = b"+", b"<", b"~"
"""The first byte of the terms for a stem, a sound, and a group of synonyms. No word begins with these."""

_PUNCTUATION: Final = rb"!-/:-@\[-^`{-~"
_WORD: Final = re.compile(rb"(?:[^ \t%b]|\\.)+" % _PUNCTUATION, re.DOTALL)
_ESCAPE: Final = re.compile(rb"\\([\s%b_])" % _PUNCTUATION)
_ESCAPE_OR_CONTROL: Final = re.compile(rb"\\([\s%b])|\\|[\0-\x1f\x7f]" % _PUNCTUATION)
_DERIVED: Final = re.compile(rb"\+\D|<[0A-Z]|~")
_CACHED: Final = 1 << 16
_LONGEST_CACHED: Final = 64
_FEWEST_FOR_SOUND: Final = 3


def lower(text: bytes, *, all_letters: bool) -> bytes:
    """`text` in lower case. Before Redis 8, only the letters of ASCII change."""
    if text.isascii() or not all_letters:
        return text.lower()
    return text.decode("utf-8", "surrogateescape").lower().encode("utf-8", "surrogateescape")


def is_derived(term: bytes) -> bool:
    """Whether a term is a stem, a sound or a group of synonyms. An escaped `+49` or `<div` is a word."""
    return _DERIVED.match(term) is not None


def unescaped(text: bytes) -> bytes:
    """A word of a query without the backslashes before its punctuation and spaces."""
    return _ESCAPE.sub(rb"\1", text) if b"\\" in text else text


def located_words(text: bytes, *, all_letters: bool) -> Iterator[tuple[bytes, int, int]]:
    """The words of a text in lower case, each with its start and end. Line ends do not separate words."""
    for found in _WORD.finditer(text):
        word = found[0] if found[0].isalnum() else _ESCAPE_OR_CONTROL.sub(rb"\1", found[0])
        if word:
            yield lower(word, all_letters=all_letters), *found.span()


def word_boundaries(text: bytes) -> list[tuple[int, int]]:
    """The start and end of each word."""
    return [found.span() for found in _WORD.finditer(text)]


def stem_of(word: bytes, language: str) -> bytes:
    """The stem of a word in lower case. Longer words than any language has are their own stems."""
    return _stem(word, language) if len(word) <= _LONGEST_CACHED else word


@lru_cache(maxsize=_CACHED)
def _stem(word: bytes, language: str) -> bytes:
    stemmer = import_late("snowballstemmer").stemmer(language)
    stem: str = stemmer.stemWord(word.decode("utf-8", "surrogateescape"))
    return stem.encode("utf-8", "surrogateescape")


def sound_of(word: bytes) -> bytes:
    """The term for how a word sounds, by Double Metaphone; empty if it has none. Needs `metaphone`."""
    if not _FEWEST_FOR_SOUND <= len(word) <= _LONGEST_CACHED:
        return b""
    code: str = import_late("metaphone").doublemetaphone(word.decode("utf-8", "ignore"))[0]
    return SOUND + code[:4].encode() if code else b""
