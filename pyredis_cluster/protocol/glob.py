r"""Matches glob patterns like Redis: for KEYS, SCAN MATCH, PSUBSCRIBE, CONFIG GET, ACL and notifications.

    ?       any one byte                      \x      the byte x, even if it has a special meaning
    *       any bytes, or none                [ab]    a or b; [^ab] neither; [a-z] a range

Quirks of Redis, kept because clients see them:
* An empty text matches only the empty pattern, not even `*`. KEYS and SCAN treat the pattern `*` as "no
  pattern" and do not call this module; other callers with possibly empty names must do the same.
* A set without `]` ends with the pattern: `[ab` means `[ab]`, and `[^` any byte. `[]` and `[` match nothing.
* Ranges compare bytes as signed numbers, and may be reversed: `[z-a]` is `[a-z]`.
* Even when case is ignored, an escaped byte in a set must be equal.
* A backslash at the end of the pattern is a backslash.
* A pattern matches nothing if more than 1,000 of its stars are followed by something else.

The stars divide a pattern into segments of fixed length. The first and the last one have their places, and
each other one is taken where it first occurs, so nothing is tried again. Memory is O(len(pattern)).
"""

import re
from collections.abc import Callable
from functools import lru_cache

from pyredis_cluster.protocol.slots import key_slot

_SPECIAL = re.compile(rb"[*?\[\\]").search
_LITERAL_START = re.compile(rb"[^*?[\\]*")
_TAGGED = re.compile(rb"[^{]*\{[^}]+\}")
_LONGEST_COMPILED = 256
"""Longer patterns do not become regular expressions, which take long to compile and stay in a cache."""
_LONGEST_CACHED = 128
_MOST_STARS = 1000

_Segment = list[int]
"""The part of a pattern between two stars. For each position, bit n says whether the byte n matches there."""
_ANY_BYTE = (1 << 256) - 1

Matcher = Callable[[bytes], bool]


def glob_match(pattern: bytes, text: bytes, nocase: bool = False) -> bool:
    """Whether `text` matches `pattern`. To match many texts, `compile_glob` is much faster."""
    if len(pattern) <= _LONGEST_CACHED:
        return _cached(pattern, nocase)(text)
    return compile_glob(pattern, nocase)(text)


def compile_glob(pattern: bytes, nocase: bool = False) -> Matcher:
    """Return a function that tells whether a text matches `pattern`.

    Exact patterns, `*`, `x*`, `*x` and `*x*` are the fastest.
    """
    if not nocase:
        simple = _simple(pattern)
        if simple is not None:
            return simple
    segments = _segments(pattern, nocase)
    if len(segments) > 1 and not any(segments):
        return bool
    if len(pattern) > _LONGEST_COMPILED:
        return _long_matcher(segments) if sum(map(bool, segments[1:])) <= _MOST_STARS else lambda text: False
    match = re.compile(_expression(segments), re.DOTALL).fullmatch
    return lambda text: match(text) is not None


def slot_of_pattern(pattern: bytes) -> int | None:
    """The slot of all keys that match `pattern`; None if they can be in several."""
    literal = _LITERAL_START.findall(pattern)[0]
    return key_slot(literal) if literal == pattern or _TAGGED.match(literal) else None


@lru_cache(maxsize=64)
def _cached(pattern: bytes, nocase: bool) -> Matcher:
    return compile_glob(pattern, nocase)


def _simple(pattern: bytes) -> Matcher | None:
    """The matcher for a pattern without special characters except `*` at its ends.

    None for other patterns.
    """
    bare = pattern.strip(b"*")
    if _SPECIAL(bare):
        return None
    starts = pattern[:1] == b"*"
    ends = pattern[-1:] == b"*"
    if not bare:
        return (lambda text: text != b"") if starts else (lambda text: text == b"")
    if starts and ends:
        return lambda text: bare in text
    if starts:
        return lambda text: text.endswith(bare)
    if ends:
        return lambda text: text.startswith(bare)
    return lambda text: text == bare


def _segments(pattern: bytes, nocase: bool) -> list[_Segment]:
    segments: list[_Segment] = [[]]
    at = 0
    end = len(pattern)
    while at < end:
        byte = pattern[at]
        if byte == 0x2A:
            if segments[-1] or len(segments) == 1:
                segments.append([])
            at += 1
        elif byte == 0x3F:
            segments[-1].append(_ANY_BYTE)
            at += 1
        elif byte == 0x5B:
            members, at = _set(pattern, at + 1, nocase)
            segments[-1].append(members)
        else:
            if byte == 0x5C and at + 1 < end:
                at += 1
            segments[-1].append(_letter(pattern[at], nocase))
            at += 1
    return segments


def _set(pattern: bytes, at: int, nocase: bool) -> tuple[int, int]:
    """The bytes that a set like `[a-z]` matches, and the position after its `]`.

    `at` is the position after its `[`.
    """
    end = len(pattern)
    negated = pattern[at : at + 1] == b"^"
    if negated:
        at += 1
    members = 0
    while at < end and pattern[at] != 0x5D:
        if pattern[at] == 0x5C and at + 1 < end:
            members |= 1 << pattern[at + 1]
            at += 2
        elif at + 2 < end and pattern[at + 1] == 0x2D:
            members |= _range(pattern[at], pattern[at + 2], nocase)
            at += 3
        else:
            members |= _letter(pattern[at], nocase)
            at += 1
    return (_ANY_BYTE ^ members if negated else members), at + 1


@lru_cache(maxsize=256)
def _range(first: int, last: int, nocase: bool) -> int:
    low, high = sorted((_signed(first), _signed(last)))
    fold = _lower if nocase else int
    return sum(1 << byte for byte in range(256) if fold(low) <= fold(_signed(byte)) <= fold(high))


def _signed(byte: int) -> int:
    return byte - 256 if byte > 127 else byte


def _lower(char: int) -> int:
    return char + 32 if 0x41 <= char <= 0x5A else char


@lru_cache(maxsize=512)
def _letter(byte: int, nocase: bool) -> int:
    letter = bytes((byte,))
    return 1 << letter.lower()[0] | 1 << letter.upper()[0] if nocase else 1 << byte


def _expression(segments: list[_Segment]) -> bytes:
    """The regular expression for `segments`. Its atomic groups keep a segment where it first occurs."""
    first, *others = (b"".join(map(_class, segment)) for segment in segments)
    if not others:
        return first
    return first + b"".join([b"(?>.*?%b)" % middle for middle in others[:-1]]) + b".*" + others[-1]


def _class(members: int) -> bytes:
    if members == _ANY_BYTE:
        return b"."
    if not members:
        return b"(?!)"
    if members.bit_count() == 1:
        return b"\\x%02x" % (members.bit_length() - 1)
    runs = re.finditer("1+", f"{members:b}"[::-1])
    return b"[%b]" % b"".join([b"\\x%02x-\\x%02x" % (run.start(), run.end() - 1) for run in runs])


def _long_matcher(segments: list[_Segment]) -> Matcher:
    """A matcher that reads each byte of a text once. It finds inner segments by the shift-and algorithm."""
    first, last = segments[0], segments[-1]
    least_length = sum(map(len, segments))

    @lru_cache(maxsize=1024)
    def positions(number: int, byte: int) -> int:
        """A number whose bit n says whether `byte` matches position n of a segment."""
        return int("".join(["01"[members >> byte & 1] for members in reversed(segments[number])]), 2)

    def match(text: bytes) -> bool:
        if len(text) < least_length or not _begins(text, first):
            return False
        if len(segments) == 1:
            return len(text) == least_length
        end = len(text) - len(last)
        if not _begins(text[end:], last):
            return False
        rest = iter(text[len(first) : end])
        for number in range(1, len(segments) - 1):
            # Bit n: the bytes just read match the segment up to its position n.
            prefixes = 0
            while prefixes.bit_length() < len(segments[number]):
                byte = next(rest, None)
                if byte is None:
                    return False
                prefixes = (prefixes << 1 | 1) & positions(number, byte)
        return True

    return match


def _begins(text: bytes, segment: _Segment) -> bool:
    return all(members >> byte & 1 for members, byte in zip(segment, text, strict=False))
