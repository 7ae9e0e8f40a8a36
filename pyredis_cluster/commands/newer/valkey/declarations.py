"""Changes to the flags and the documentation of commands whose handlers stay the same."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.command import ALLOW_BUSY, LOADING, NO_MULTI, SKIP_SLOWLOG, STALE, CommandFlag

changes = Additions("generic")

_SLOWLOG = ("SLOWLOG", "SLOWLOG GET", "SLOWLOG HELP", "SLOWLOG LEN", "SLOWLOG RESET")

changes.since("valkey-8.0.0", "MULTI", "WATCH", adds=NO_MULTI)
changes.since(
    "valkey-8.0.0",
    "SHUTDOWN",
    syntax="abort-selector=[([NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0]) | ABORT@7.0.0]",
)

changes.since("valkey-8.1.0", "MEMORY MALLOC-STATS", "MEMORY PURGE", adds=LOADING)
changes.since("valkey-8.1.0", "EXEC", adds=CommandFlag.SKIP_COMMANDLOG, drops=SKIP_SLOWLOG)
changes.since("valkey-8.1.0", *_SLOWLOG, deprecated_since="valkey-8.1.0", replaced_by="`COMMANDLOG`")

changes.since("valkey-9.0.0", "CLIENT REPLY", adds=NO_MULTI)
changes.since("valkey-9.0.0", "SCRIPT EXISTS", "SCRIPT FLUSH", "SCRIPT SHOW", adds=STALE)
changes.since(
    "valkey-9.0.0",
    *_SLOWLOG,
    *("GETSET", "PSETEX", "SETEX", "SETNX", "SUBSTR", "HMSET", "RPOPLPUSH", "BRPOPLPUSH", "QUIT"),
    *("GEORADIUS", "GEORADIUS_RO", "GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO"),
    *("ZRANGEBYLEX", "ZRANGEBYSCORE", "ZREVRANGE", "ZREVRANGEBYLEX", "ZREVRANGEBYSCORE"),
    deprecated_since="",
    replaced_by="",
)

changes.since(
    "valkey-9.1.0",
    *("SELECT", "CLIENT CACHING", "CLIENT CAPA", "CLIENT GETNAME", "CLIENT GETREDIR", "CLIENT ID"),
    *("CLIENT NO-EVICT", "CLIENT NO-TOUCH", "CLIENT REPLY", "CLIENT SETINFO", "CLIENT SETNAME"),
    adds=ALLOW_BUSY,
)
changes.since("valkey-9.1.0", "ACL SETUSER", "ACL GETUSER", history="Rules for databases.")
