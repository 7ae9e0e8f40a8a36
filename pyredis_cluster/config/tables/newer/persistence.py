"""Newer directives about RDB data and the append-only file."""

from __future__ import annotations

from pyredis_cluster.config.directive import choice, number
from pyredis_cluster.config.kinds import LLONG_MAX
from pyredis_cluster.config.tables.newer import Declarations

DIRECTIVES: Declarations = [
    number(
        "aof-load-corrupt-tail-max-size",
        0,
        "A damaged end of the AOF with fewer bytes is dropped while loading.",
        high=LLONG_MAX,
        since="8.4.0",
    ),
    choice(
        "rdb-version-check",
        "strict",
        ("strict", "relaxed"),
        "Whether RESTORE tries payloads of other RDB versions. Files are not checked by this.",
        since="valkey-8.1.0",
    ),
]
