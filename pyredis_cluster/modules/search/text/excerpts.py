"""HIGHLIGHT and SUMMARIZE: marks the words that a query has found, and cuts out the parts around them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from pyredis_cluster.modules.search.text.words import word_boundaries

_WORD_BYTES: Final = 6
"""The length of a context is given in words, but measured in bytes."""
_MOST_BETWEEN: Final = 8
"""Found words with more words than this between them are in different fragments."""


class Found(NamedTuple):
    """A found word: its number among the words of the text, where it stands, and the term that found it."""

    number: int
    start: int
    end: int
    term: bytes


@dataclass(frozen=True, slots=True)
class Summary:
    """The options of SUMMARIZE."""

    fragments: int = 3
    words: int = 20
    separator: bytes = b"... "


Tags = tuple[bytes, bytes]


def highlighted(
    text: bytes, found: Sequence[Found], tags: Tags, start: int = 0, end: int | None = None
) -> bytes:
    """The text from `start` to `end`, with tags around the found words."""
    pieces = []
    for each in found:
        pieces += [text[start : each.start], tags[0], text[each.start : each.end], tags[1]]
        start = each.end
    return b"".join([*pieces, text[start:end]])


def summarized(text: bytes, found: Sequence[Found], summary: Summary, tags: Tags | None) -> bytes:
    """The fragments with most different terms, in the order of the text; or else its beginning."""
    words = word_boundaries(text)
    if not found:
        limit = min((summary.words + 1) * _WORD_BYTES * summary.fragments, len(text))
        return text if tags else text[: max([end for _, end in words if end < limit], default=limit)]
    fragments = _fragments(found)
    best = sorted(fragments, key=lambda each: -len({word.term for word in each}))[: summary.fragments]
    best.sort()
    pieces = []
    for at, fragment in enumerate(best):
        first, last = fragment[0], fragment[-1]
        between = last.number - first.number + 1 - len(fragment)
        reach = max(summary.words - between, 0) // 2 * _WORD_BYTES
        low = max(first.start - reach, best[at - 1][-1].end if at else 0)
        high = min(last.end + reach, best[at + 1][0].start if at + 1 < len(best) else len(text))
        start = min([start for start, _ in words if start > low] + [first.start])
        end = max([end for _, end in words if end < high] + [min(last.end + 1, high)])
        pieces += [highlighted(text, fragment, tags or (b"", b""), start, end), summary.separator]
    return b"".join(pieces)


def _fragments(found: Sequence[Found]) -> list[list[Found]]:
    fragments: list[list[Found]] = []
    for each in found:
        if not fragments or each.number - fragments[-1][-1].number > _MOST_BETWEEN + 1:
            fragments.append([])
        fragments[-1].append(each)
    return fragments
