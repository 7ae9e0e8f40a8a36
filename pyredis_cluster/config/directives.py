"""The table of all directives of Redis 7.2, on which redis.conf, CONFIG and the command line are based."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import cache
from types import MappingProxyType

from pyredis_cluster.config.directive import Directive
from pyredis_cluster.config.tables import data, kept, persistence, replication, serving, tls
from pyredis_cluster.version import DEFAULT, RELEASES, Version

SECTIONS: Mapping[str, tuple[Directive, ...]] = MappingProxyType(
    {
        "Network": tuple(serving.NETWORK),
        "Clients": tuple(serving.CLIENTS),
        "Security": tuple(serving.SECURITY),
        "General": tuple(serving.GENERAL),
        "Memory": tuple(data.MEMORY),
        "Encodings": tuple(data.ENCODINGS),
        "Observation": tuple(data.OBSERVATION),
        "Scripts": tuple(data.SCRIPTS),
        "Snapshots": tuple(persistence.SNAPSHOTS),
        "Append-only file": tuple(persistence.APPEND_ONLY_FILE),
        "Replication": tuple(replication.REPLICATION),
        "Cluster": tuple(replication.CLUSTER),
        "Process and kernel": tuple(kept.PROCESS),
        "Allocator": tuple(kept.ALLOCATOR),
        "TLS": tuple(tls.TLS),
    }
)
"""The directives by section, in the order of the documentation."""

DIRECTIVES: Mapping[str, Directive] = MappingProxyType(
    {directive.name: directive for section in SECTIONS.values() for directive in section}
)
"""The directives of the default version by name."""


def _by_names(directives: Collection[Directive]) -> dict[str, Directive]:
    return {each.name: each for each in directives} | {each.alias: each for each in directives if each.alias}


NAMES: Mapping[str, Directive] = MappingProxyType(_by_names(DIRECTIVES.values()))
"""The directives of the default version by name and by alias."""


@cache
def directives_of(of: Version) -> Mapping[str, Directive]:
    """All directives of the default version by name, plus the changes of version `of` if it is newer."""
    if of <= DEFAULT:
        return DIRECTIVES
    from pyredis_cluster.config.tables.newer import with_newer

    return MappingProxyType(with_newer(DIRECTIVES, of))


@cache
def names_of(of: Version) -> Mapping[str, Directive]:
    """The directives by the names and aliases that CONFIG accepts in version `of`."""
    names = _by_names(directives_of(of).values())
    return MappingProxyType({name: entry for name, entry in names.items() if entry.is_known(name, of)})


@cache
def newer_names() -> Mapping[str, Directive]:
    """The directives that any version after the default one adds or changes, by name and by alias."""
    every = [each for of in RELEASES for each in directives_of(of).values()]
    newer = [each for each in every if each is not DIRECTIVES.get(each.name)]
    # Names take precedence over aliases: an alias in Valkey may be the only name in Redis, or vice versa.
    return MappingProxyType(_by_names(newer) | {each.name: each for each in newer})


IGNORED = frozenset({"list-max-ziplist-entries", "list-max-ziplist-value", "lua-replicate-commands"})
"""Directives of older files that take one value. They are accepted and ignored, as in Redis."""

FILE_ONLY = frozenset({"include", "rename-command", "user", "loadmodule", "sentinel"})
"""Directives that only configuration files have. They are not in the table, as CONFIG does not know them."""

if len(DIRECTIVES) != sum(map(len, SECTIONS.values())) or not NAMES.keys().isdisjoint(IGNORED | FILE_ONLY):
    raise AssertionError("a directive is declared twice")


def find(name: bytes) -> Directive | None:
    """The directive of any version with this name or alias, or None. Upper and lower case are equal."""
    text = name.decode("utf-8", "replace").lower()
    if text in FILE_ONLY or text in IGNORED:
        return None
    return NAMES.get(text) or newer_names().get(text)


def similar_name(name: str, others: Iterable[str] = ()) -> str:
    """If `name` looks misspelled, the most similar name of a directive, or from `others`; else empty."""
    # Imported here, as only an error message needs it.
    from difflib import get_close_matches

    known = [*others, *names_of(DEFAULT), *FILE_ONLY, *IGNORED]
    return "" if name.lower() in known else next(iter(get_close_matches(name.lower(), known, 1)), "")


def is_sensitive(name: bytes, of: Version = DEFAULT) -> bool:
    """Whether version `of` hides the value of `name` in MONITOR, SLOWLOG and logs."""
    directive = names_of(of).get(name.decode("utf-8", "replace").lower()) or find(name)
    return directive is not None and directive.sensitive
