"""Tells from its source that a script cannot run for long, and so need not be prepared for a pause.

Such a script has no loops. It may define local functions, as long as it only calls them by name, and only
below their `end`. That rules out recursion.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

_TOKEN: Final = re.compile(
    rb"""
      (?P<word> \w+ ) (?P<call> \s* \( )?
    | (?: -- )? \[ (?P<level> =* ) \[ .*? \] (?P=level) \]      # a long string or comment
    | -- [^\r\n]*
    | " (?: [^"\\]++ | \\. )*+ "
    | ' (?: [^'\\]++ | \\. )*+ '
    """,
    re.VERBOSE | re.DOTALL,
)
_MAY_REPEAT: Final = frozenset(b"while for repeat load loadstring _G getfenv setfenv".split())
"""`_G` and `getfenv` lead to `loadstring` by a computed name, and `setfenv` returns the running function."""
_MOST_BYTES: Final = 1 << 16
_MOST_WORDS: Final = 20_000
"""With those of a function counted at each call. Without a limit, nested calls could take years."""


def is_brief(source: bytes) -> bool:
    """Whether a script, which must be valid Lua, is sure to take only a few steps."""
    return len(source) <= _MOST_BYTES and _has_few_steps(source)


@lru_cache(maxsize=64)  # Each test of a suite loads the same scripts again.
def _has_few_steps(source: bytes) -> bool:
    count = 0
    open_blocks: list[tuple[bytes | None, int]] = []
    """The name of each block, if it is a function, and the count at its beginning."""
    sizes: dict[bytes, int] = {}
    """How many words a call of each function adds. Until its `end`, any call is too much."""
    previous = b""
    words = _find_words(source)
    for word, is_call in words:
        count += 1 + sizes.get(word, 0)
        if count > _MOST_WORDS or word in _MAY_REPEAT or (word in sizes and not is_call):
            return False
        if word == b"function":
            name, _ = next(words)
            if previous != b"local" or name in sizes:
                return False
            sizes[name] = _MOST_WORDS
            open_blocks.append((name, count))
        elif word in (b"if", b"do"):
            open_blocks.append((None, count))
        elif word == b"end":
            function, first_count = open_blocks.pop()
            if function is not None:
                sizes[function] = count - first_count
        previous = word
    return True


def _find_words(source: bytes) -> Iterator[tuple[bytes, bool]]:
    """Yield each word outside of strings and comments, and whether a parenthesis follows it."""
    for token in _TOKEN.finditer(source):
        if token["word"]:
            yield token["word"], token["call"] is not None
