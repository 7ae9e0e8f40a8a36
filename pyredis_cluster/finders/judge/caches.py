"""Decides which keys are caches, which the application can rebuild if they are lost."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.protocol.glob import glob_match

_ONE_PATTERN: Final = re.compile(r"""(["'`])(?P<quoted>.+?)\1|(?:\\.|\[[^]]*\]|[^\s,])+""")
"""Matches a quoted pattern, or else a pattern up to the next comma or space outside of brackets."""
_LIST_LITERAL: Final = re.compile(r"""\[\s*(["'].*["'])[\s,]*\]""")
"""Matches a list of quoted patterns, such as `["page:*", "user:*"]`."""
_DJANGO_VERSION: Final = re.compile(rb"^:\d+:")
"""Django stores the key `page` as `:1:page`. With a KEY_PREFIX, its keys look like any others."""


class Caches(NamedTuple):
    """Decides which keys are caches, whose loss is harmless.

    `declarations` are the values of the `cache-keys` option. Each has one or more glob patterns, as for KEYS.
    """

    declarations: Sequence[str] = ()

    @property
    def patterns(self) -> list[str]:
        """All glob patterns in the declarations, split at commas and spaces, and without quotes."""
        return [pattern for text in self.declarations for pattern in _split_patterns(text)]

    def patterns_matching(self, keys: Collection[bytes]) -> set[str]:
        """Return the user's cache patterns that match at least one of these keys.

        One value of the option may hold several patterns, such as `page:*,user:*`. The whole value is also
        tried as one pattern. If that matches, all patterns in the value are returned.
        """
        matching: set[str] = set()
        for declaration in self.declarations:
            for pattern in _split_patterns(declaration):
                # The whole text counts, too, because a key may contain commas, spaces and quotes.
                candidates = {pattern, declaration}
                if any(_matches(candidate, key) for candidate in candidates for key in keys):
                    matching.add(pattern)
        return matching

    def is_declared(self, key: bytes) -> bool:
        """Return whether the user has said that a key is a cache."""
        return bool(self.patterns_matching([key]))

    def has_cache_name(self, key: bytes) -> bool:
        """Return whether a key has "cache" in its name, or matches one of the user's cache patterns."""
        return b"cache" in key.lower() or self.is_declared(key)

    def is_cache(self, key: bytes, state: KeyState | None) -> bool:
        """Return whether a key is probably a cache, because of its name or because it has a TTL.

        A list or stream with a TTL does not count, since it is more likely a queue.
        """
        if self.has_cache_name(key):
            return True
        return state is not None and state.has_ttl and state.type not in ("list", "stream")


@lru_cache(maxsize=256)
def _split_patterns(text: str) -> tuple[str, ...]:
    """Split one value of the `cache-keys` option into patterns at commas and spaces, and remove quotes."""
    if in_brackets := _LIST_LITERAL.fullmatch(text):
        text = in_brackets[1]
    parts = list(_ONE_PATTERN.finditer(text))
    patterns = tuple(part["quoted"] or part[0] for part in parts)
    if len(parts) == 1 or any(part["quoted"] for part in parts):
        return patterns
    if not patterns or _is_one_pattern(patterns):
        return (text,)
    return patterns


def _is_one_pattern(parts: Sequence[str]) -> bool:
    """Return whether text that was split at commas or spaces is really one pattern, such as `top user:*`.

    That is assumed if a part is a bare `*`, or only the last part has a `*`. As separate patterns, the parts
    would mark other keys as caches, and hide their bugs.
    """
    if "*" in parts:
        return True
    return "*" in parts[-1] and not any("*" in part for part in parts[:-1])


def _matches(pattern: str, key: bytes) -> bool:
    """Return whether a glob pattern matches a key, with or without Django's version prefix."""
    encoded = pattern.encode(errors="surrogateescape")
    return any(glob_match(encoded, name) for name in {key, _DJANGO_VERSION.sub(b"", key)})
