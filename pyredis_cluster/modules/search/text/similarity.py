"""Finds the words within a Levenshtein distance of another.

A sorted collection serves as a trie: once a prefix is too far away, all words that have it are skipped.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


def similar_words(word: bytes, words: Any, most: int) -> Iterator[bytes]:
    """The words of a SortedDict or SortedSet that are at most `most` edits from `word`, in order."""
    wanted, rest = word.decode("utf-8", "replace"), iter(words)
    while (each := next(rest, None)) is not None:
        text = each.decode("utf-8", "replace")
        distances = distances_of_prefixes(wanted, text, most)
        if len(distances) > len(text):
            if distances[-1] <= most:
                yield each
        elif "\ufffd" not in (prefix := text[: len(distances)]):  # That letter stands for various bytes.
            rest = words.irange(max(each, prefix.encode() + b"\xff"), inclusive=(False, True))


def distances_of_prefixes(wanted: str, text: str, most: int) -> list[int]:
    """The distance of `wanted` from each prefix of `text`, shortest first. Those above `most` are inexact.

    The list ends before the first prefix that no continuation can bring near enough. O(length * `most`).
    """
    size, far = len(wanted), most + 1
    row, distances = list(range(min(size, len(text) + most) + 1)), [size]
    for length, letter in enumerate(text, 1):
        first, last = max(length - far, 0), min(length + most, size)
        diagonal, row[first] = row[first], length
        for at in range(first, last):
            nearest = min(diagonal + (letter != wanted[at]), row[at + 1] + 1, row[at] + 1)
            diagonal, row[at + 1] = row[at + 1], nearest
        if min(row[first : last + 1]) > most:
            break
        distances.append(row[last] if last == size else far)
    return distances
