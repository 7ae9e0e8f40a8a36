"""Valkey's directives about clients, logs and the process, and its renames and changed defaults."""

from __future__ import annotations

from pyredis_cluster.config import checks
from pyredis_cluster.config.directive import Directive, choice, count, number, optional, text, yes_no
from pyredis_cluster.config.kinds import LLONG_MAX, BadValue, Choice, Number, Text
from pyredis_cluster.config.tables.newer import Change, Declarations, changed

_8_0 = "valkey-8.0.0"
_8_1 = "valkey-8.1.0"
_9_0 = "valkey-9.0.0"
_9_1 = "valkey-9.1.0"


def _renamed(name: str, since: str, new_name: str) -> Change:
    return changed(name, since, alias=new_name, alias_since=since, prefers_alias=True)


def _command_log(subject: str) -> list[Directive]:
    return [
        number(
            f"commandlog-{subject}-larger-than",
            1 << 20,
            f"Size in bytes from which a {subject} is logged; -1 for none.",
            low=-1,
            high=LLONG_MAX,
            since=_8_1,
        ),
        count(f"commandlog-large-{subject}-max-len", 128, f"Entries of the large-{subject} log.", since=_8_1),
    ]


def _named_database_file(name: str) -> None:
    if not name:
        raise BadValue("dbfilename can't be empty")
    checks.database_file(name)


def _no_rdma(addresses: str) -> None:
    if addresses:
        raise BadValue("No RDMA building support.")


_CHANGED: Declarations = [
    *(
        changed(f"lazyfree-lazy-{cause}", _8_0, default=True)
        for cause in ("eviction", "expire", "server-del", "user-del", "user-flush")
    ),
    changed("replica-lazy-flush", _8_0, default=True),
    changed("repl-backlog-size", _8_0, default=10 << 20),
    changed("tls-key-file-pass", _8_0, sensitive=True),
    changed("tls-client-key-file-pass", _8_0, sensitive=True),
    changed("syslog-ident", _8_0, default="valkey"),
    changed("dbfilename", _8_0, kind=Text(_named_database_file)),
    changed("maxmemory-samples", _8_0, kind=Number(1, 64)),
    changed("hide-user-data-from-log", _8_0, since=_8_0, default=True),
    changed("max-new-connections-per-cycle", _8_0, since=_8_0),
    changed("max-new-tls-connections-per-cycle", _8_0, since=_8_0),
    changed("io-threads", _8_1, kind=Number(1, 256)),
    changed("io-threads", _9_0, immutable=False),
    changed("io-threads-do-reads", _8_0, default=True),
    changed("io-threads-do-reads", _8_1, is_retired=True),
    changed("dynamic-hz", _8_1, is_retired=True),
    changed("sanitize-dump-payload", _9_1, is_retired=True),
    *(
        _renamed(f"{name}_cpulist", _8_0, f"{name.replace('_', '-')}-cpulist")
        for name in ("server", "bio", "aof_rewrite", "bgsave")
    ),
    _renamed("masterauth", _8_0, "primaryauth"),
    _renamed("masteruser", _8_0, "primaryuser"),
    _renamed("slowlog-log-slower-than", _8_1, "commandlog-execution-slower-than"),
    _renamed("slowlog-max-len", _8_1, "commandlog-slow-execution-max-len"),
]

_ADDED: Declarations = [
    yes_no("extended-redis-compatibility", False, "Be called Redis in HELLO, INFO and errors.", since=_8_0),
    optional("unixsocketgroup", "Group that owns the Unix socket.", immutable=True, since=_8_0),
    yes_no("import-mode", False, "Neither expire nor evict keys, while a tool copies data in.", since=_8_1),
    *_command_log("request"),
    *_command_log("reply"),
    choice("log-format", "legacy", ("legacy", "logfmt"), "Layout of log lines.", since=_8_1),
    changed("log-format", _9_1, kind=Choice("legacy", "logfmt", "json")),
    choice(
        "log-timestamp-format",
        "legacy",
        ("legacy", "iso8601", "milliseconds"),
        "Layout of the time in log lines.",
        since=_8_1,
    ),
    yes_no(
        "lua-enable-insecure-api",
        False,
        "Give scripts getfenv, setfenv and newproxy.",
        alias="lua-enable-deprecated-api",
        hidden=True,
        protected=True,
        since=_8_1,
    ),
    number("tls-auto-reload-interval", 0, "Seconds between checks for new certificates.", since=_9_1),
]

_WITHOUT_EFFECT: Declarations = [
    text("debug-context", "", "A note for crash reports.", hidden=True, acts=False, since=_8_0),
    yes_no("enable-debug-assert", False, "Slow checks.", immutable=True, hidden=True, acts=False, since=_8_0),
    number("prefetch-batch-max-size", 16, "Keys prefetched at once.", high=128, acts=False, since=_8_0),
    number("events-per-io-thread", 2, "Events that wake another I/O thread.", acts=False, since=_8_0),
    changed("events-per-io-thread", _8_1, hidden=True),
    changed("events-per-io-thread", _9_1, is_retired=True),
    yes_no("io-threads-always-active", False, "Keep I/O threads awake.", hidden=True, acts=False, since=_9_1),
    *(
        number(name, default, "Threshold for replies without a copy.", hidden=True, acts=False, since=_9_0)
        for name, default in (
            ("min-io-threads-avoid-copy-reply", 7),
            ("min-string-size-avoid-copy-reply", 16384),
            ("min-string-size-avoid-copy-reply-threaded", 65536),
        )
    ),
    number("active-defrag-cycle-us", 500, "Duration of one cycle.", high=100_000, acts=False, since=_8_1),
    number("rdma-port", 0, "Port for RDMA.", high=65535, acts=False, since=_8_1),
    optional("rdma-bind", "Addresses for RDMA; any is refused.", check=_no_rdma, acts=False, since=_8_1),
    number(
        "rdma-rx-size",
        1 << 20,
        "Size of RDMA's receive buffer.",
        low=64 << 10,
        high=16 << 20,
        immutable=True,
        acts=False,
        since=_8_1,
    ),
    number(
        "rdma-completion-vector",
        -1,
        "Completion vector for RDMA.",
        low=-1,
        high=1024,
        immutable=True,
        acts=False,
        since=_8_1,
    ),
    yes_no("mptcp", False, "Multipath TCP for clients.", immutable=True, acts=False, since=_9_0),
    yes_no("repl-mptcp", False, "Multipath TCP for replication.", immutable=True, acts=False, since=_9_0),
    optional("hash-seed", "Seed for the order of keys in SCAN.", immutable=True, acts=False, since=_9_1),
]

DIRECTIVES: Declarations = [*_CHANGED, *_ADDED, *_WITHOUT_EFFECT]
