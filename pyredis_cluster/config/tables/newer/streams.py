"""Newer directives about streams."""

from __future__ import annotations

from pyredis_cluster.config.directive import number
from pyredis_cluster.config.tables.newer import Declarations

DIRECTIVES: Declarations = [
    number(
        "stream-idmp-duration",
        100,
        "Seconds for which a new stream recognizes a repeated message.",
        low=1,
        high=86_400,
        since="8.6.0",
    ),
    number(
        "stream-idmp-maxsize",
        100,
        "Messages of each producer that a new stream recognizes.",
        low=1,
        high=10_000,
        since="8.6.0",
    ),
]
