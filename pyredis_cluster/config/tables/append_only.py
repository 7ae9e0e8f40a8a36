"""Directives about the append-only file."""

from __future__ import annotations

from pyredis_cluster.config import checks
from pyredis_cluster.config.directive import (
    Declarations,
    choice,
    number,
    signed_size,
    text,
    yes_no,
)
from pyredis_cluster.config.kinds import (
    LLONG_MAX,
)

APPEND_ONLY_FILE: Declarations = [
    yes_no("appendonly", False, "Log every change to a file.", not_while_loading=True),
    text(
        "appendfilename",
        "appendonly.aof",
        "What the log's files are called.",
        check=checks.append_file,
        immutable=True,
    ),
    text(
        "appenddirname",
        "appendonlydir",
        "Directory of the log's files.",
        check=checks.append_directory,
        immutable=True,
        since="7.0.0",
    ),
    choice("appendfsync", "everysec", ("everysec", "always", "no"), "When it is forced to disk."),
    yes_no("no-appendfsync-on-rewrite", False, "Force nothing to disk during a rewrite."),
    number("auto-aof-rewrite-percentage", 100, "Growth that starts a rewrite; 0 none."),
    signed_size("auto-aof-rewrite-min-size", 64 << 20, "Size below which none starts."),
    yes_no("aof-load-truncated", True, "Load a log whose end is missing."),
    yes_no("aof-use-rdb-preamble", True, "Begin a rewritten log with a snapshot."),
    yes_no("aof-timestamp-enabled", False, "Note the time in the log.", since="7.0.0"),
    yes_no("aof-rewrite-incremental-fsync", True, "Flush a rewritten log as it grows."),
    yes_no(
        "aof-disable-auto-gc", False, "Keep replaced files.", hidden=True, hidden_since="7.2.0", since="7.0.0"
    ),
    number(
        "aof-load-corrupt-tail-max-size",
        0,
        "A damaged end of the AOF with fewer bytes is dropped while loading.",
        high=LLONG_MAX,
        since="8.4.0",
    ),
    text(
        "backupdirname",
        "backupdir",
        "Directory for the files of BACKUP.",
        immutable=True,
        acts=False,
        since="8.10.0",
    ),
    number(
        "backup-sealed-ttl",
        0,
        "Seconds for which BACKUP keeps its files; 0 sets no limit.",
        acts=False,
        since="8.10.0",
    ),
    text(
        "preload-file",
        "",
        "Backup to load at the start. This server refuses to start with one.",
        immutable=True,
        since="8.10.0",
    ),
]
