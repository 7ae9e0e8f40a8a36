"""Directives about RDB files."""

from __future__ import annotations

from pyredis_cluster.config import checks
from pyredis_cluster.config.directive import (
    Declarations,
    changed,
    choice,
    number,
    special,
    text,
    yes_no,
)
from pyredis_cluster.config.kinds import (
    INT_MAX,
    INT_MIN,
    BadValue,
    Text,
)
from pyredis_cluster.config.specials import (
    Directory,
    SavePoint,
    SavePoints,
)


def _named_database_file(name: str) -> None:
    if not name:
        raise BadValue("dbfilename can't be empty")
    checks.database_file(name)


SNAPSHOTS: Declarations = [
    special(
        "dir",
        Directory(),
        "",
        "Directory of all files with relative names.",
        always_applied=True,
        protected=True,
        not_while_loading=True,
    ),
    special(
        "save",
        SavePoints(),
        (SavePoint(3600, 1), SavePoint(300, 100), SavePoint(60, 10000)),
        "When a snapshot is made.",
    ),
    text(
        "dbfilename",
        "dump.rdb",
        "File of snapshots.",
        check=checks.database_file,
        protected=True,
    ),
    yes_no("rdbcompression", True, "Compress strings in snapshots."),
    yes_no("rdbchecksum", True, "End a snapshot with a checksum.", immutable=True),
    yes_no("rdb-del-sync-files", False, "Delete snapshots made only for replicas."),
    yes_no("rdb-save-incremental-fsync", True, "Flush a snapshot to disk as it grows."),
    yes_no("stop-writes-on-bgsave-error", True, "Refuse writes after a failed snapshot."),
    choice(
        "sanitize-dump-payload", "no", ("no", "yes", "clients"), "Whose data is checked in depth.", acts=False
    ),
    number(
        "rdb-key-save-delay",
        0,
        "Microseconds to wait per key saved.",
        low=INT_MIN,
        hidden=True,
        hidden_since="7.0.0",
    ),
    number(
        "key-load-delay",
        0,
        "Microseconds to wait per key loaded.",
        low=INT_MIN,
        hidden=True,
        hidden_since="7.0.0",
    ),
    number(
        "loading-process-events-interval-bytes",
        2 << 20,
        "Bytes loaded between looking at clients.",
        low=1024,
        high=INT_MAX,
        hidden=True,
        since="7.0.0",
    ),
    choice(
        "rdb-version-check",
        "strict",
        ("strict", "relaxed"),
        "Whether RESTORE tries payloads of other RDB versions. Files are not checked by this.",
        since="valkey-8.1.0",
    ),
    changed("dbfilename", "valkey-8.0.0", kind=Text(_named_database_file)),
    changed("sanitize-dump-payload", "valkey-9.1.0", is_retired=True),
    changed("loading-process-events-interval-bytes", "8.2.0", default=512 << 10),
]
