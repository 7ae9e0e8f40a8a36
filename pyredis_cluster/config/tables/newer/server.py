"""Newer directives about the server itself: threads, statistics, eviction, scripts and logins."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.config.directive import number, special, yes_no
from pyredis_cluster.config.events import KeyspaceEvents
from pyredis_cluster.config.kinds import BadValue, Choice, YesNo
from pyredis_cluster.config.tables.newer import Declarations, changed


class _OnlyFromStart(YesNo):
    """A yes/no value for memory tracking: it can be enabled only at startup, but disabled by CONFIG SET."""

    def parse(self, words: Sequence[bytes], current: bool) -> bool:
        value = super().parse(words, current)
        if value and not current:
            raise BadValue("memory tracking cannot be enabled at runtime")
        return value

    def parse_line(self, words: Sequence[bytes], current: bool, *, first: bool) -> bool:
        return super().parse(words, current)


class _CertificateField(Choice):
    """The name of a TLS certificate field: matched case-insensitively, stored in its declared spelling."""

    def parse(self, words: Sequence[bytes], current: str) -> str:
        spellings = {word.lower().encode(): word for word in self.words}
        return spellings.get(words[0].lower()) or super().parse(words, current)


_POLICIES = Choice(
    *("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm"),
    *("allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "noeviction"),
)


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
    yes_no(
        "lua-enable-deprecated-api",
        False,
        "Give scripts `getfenv`, `setfenv` and `newproxy`.",
        immutable=True,
        hidden=True,
        since="7.4.0",
    ),
    special(
        "tls-auth-clients-user",
        _CertificateField("CN", "off"),
        "off",
        "Field of a client's certificate that names the user as whom it is logged in.",
        since="8.6.0,valkey-9.0.0",
    ),
    changed("tls-auth-clients-user", "valkey-9.1.0", kind=_CertificateField("CN", "URI", "off")),
    changed("io-threads-do-reads", "8.0.0", is_retired=True),
    changed("maxmemory-policy", "8.6.0", kind=_POLICIES),
    changed("notify-keyspace-events", "8.2.0", kind=KeyspaceEvents(with_overwrites=True)),
]
