"""Newer directives about replication."""

from __future__ import annotations

from pyredis_cluster.config.directive import size, yes_no
from pyredis_cluster.config.kinds import Choice
from pyredis_cluster.config.tables.newer import Declarations, changed

_LOADING = ("disabled", "on-empty-db", "swapdb")
_SECOND_CONNECTION = "Use a second connection for the data set of a full sync."

DIRECTIVES: Declarations = [
    changed("repl-diskless-load", "8.6.0", kind=Choice(*_LOADING, "flushdb")),
    changed("repl-diskless-load", "valkey-8.1.0", kind=Choice(*_LOADING, "flush-before-load")),
    yes_no("repl-rdb-channel", True, _SECOND_CONNECTION, since="8.0.0", hidden=True, acts=False),
    yes_no("dual-channel-replication-enabled", False, _SECOND_CONNECTION, since="valkey-8.0.0", acts=False),
    size(
        "replica-full-sync-buffer-limit",
        0,
        "Bytes of commands that a replica buffers while the data set arrives on a second connection.",
        since="8.0.0",
        acts=False,
    ),
]
