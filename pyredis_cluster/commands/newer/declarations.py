"""Changes to the flags, categories and key specifications of commands whose handlers stay the same."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.command import BLOCKING, NOSCRIPT, Category
from pyredis_cluster.execution.keyspec import ACCESS, OW, RO, UPDATE, KeyRange

changes = Additions("generic")

changes.since(
    "7.4.0,valkey-8.0.0",
    "SINTERSTORE",
    keys=(KeyRange(1, flags=OW | UPDATE), KeyRange(2, last=-1, flags=RO | ACCESS)),
)
changes.since(
    "7.4.0,valkey-8.0.0",
    "WAIT",
    "WAITAOF",
    adds=BLOCKING,
    drops=NOSCRIPT,
    categories=Category.SLOW | Category.BLOCKING | Category.CONNECTION,
)
# Every node accepts SUNSUBSCRIBE, whatever the slots of its channels.
changes.since("8.6.0", "SUNSUBSCRIBE", get_keys=lambda argv: [])
