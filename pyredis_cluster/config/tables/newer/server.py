"""Newer directives about the server itself: threads, statistics, eviction, scripts and logins."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.config.directive import number, special, yes_no
from pyredis_cluster.config.kinds import BadValue, YesNo
from pyredis_cluster.config.tables.newer import Declarations


class _OnlyFromStart(YesNo):
    """A switch for the tracking of memory, which CONFIG SET can only turn off."""

    def parse(self, words: Sequence[bytes], current: bool) -> bool:
        value = super().parse(words, current)
        if value and not current:
            raise BadValue("memory tracking cannot be enabled at runtime")
        return value

    def parse_line(self, words: Sequence[bytes], current: bool, *, first: bool) -> bool:
        return super().parse(words, current)


_DEPRECATED_LUA = "Give scripts `getfenv`, `setfenv` and `newproxy`."

DIRECTIVES: Declarations = [
    number("lookahead", 16, "Requests that are parsed in advance.", low=1, acts=False, since="8.4.0"),
    number(
        "prefetch-batch-max-size",
        16,
        "Requests whose keys are loaded into the CPU's cache together.",
        high=128,
        hidden=True,
        acts=False,
        since="8.2.0",
    ),
    special(
        "key-memory-histograms",
        _OnlyFromStart(),
        False,
        "Show the memory of keys in INFO keysizes.",
        since="8.6.0",
    ),
    yes_no("lua-enable-deprecated-api", False, _DEPRECATED_LUA, immutable=True, hidden=True, since="7.4.0"),
]
