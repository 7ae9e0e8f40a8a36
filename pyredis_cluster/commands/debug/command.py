"""DEBUG: commands for testing servers and clients."""

from __future__ import annotations

import re
from collections.abc import Callable

from pyredis_cluster.commands.debug import internals as debug_internals
from pyredis_cluster.commands.debug import values as debug_values
from pyredis_cluster.commands.keys.object import refcount
from pyredis_cluster.commands.persistence import append_only_of, persistence_of
from pyredis_cluster.commands.scripting.scripts import scripting_of
from pyredis_cluster.config.events import NOTIFY_GENERIC
from pyredis_cluster.config.rewrite import rewritten
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN, LOADING, NOSCRIPT, PROTECTED, STALE, Handler
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.help import help_lines
from pyredis_cluster.execution.declarations.wrappers import reworded, with_full_doubles
from pyredis_cluster.execution.waiting.later_reply import LaterReply
from pyredis_cluster.keyspace.digest import keyspace_digest, value_digest
from pyredis_cluster.keyspace.keyspace import ACCESS_CLOCK_MASK
from pyredis_cluster.keyspace.serialized import serialized_bytes
from pyredis_cluster.keyspace.types.array import Array
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.keyspace.types.module_value import ModuleValue
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.persistence.rdb.encode import encode_value
from pyredis_cluster.persistence.rdb.modules import encode_module_value
from pyredis_cluster.protocol.errors import (
    MUST_BE_POSITIVE,
    NO_SUCH_KEY,
    CommandError,
    subcommand_syntax,
)
from pyredis_cluster.protocol.numbers import INT64_MAX, integer, integer_between
from pyredis_cluster.protocol.reply import (
    FALSE,
    NO_REPLY,
    OK,
    TRUE,
    Attributed,
    BigNumber,
    Push,
    Replies,
    Reply,
    SetReply,
    Status,
    Verbatim,
)
from pyredis_cluster.version import has

debug = Group("server")

_NUMBER_PREFIX = re.compile(rb"\s*[+-]?(?:\d+\.?\d*(?:[eE][+-]?\d+)?|\.\d+(?:[eE][+-]?\d+)?)")
_SLEEP_MAX_S = 2**63 / 1_000_000
"""Redis counts the microseconds of a sleep in 64 bits. It does not sleep at all if they do not fit."""
_MAX_DELAY_MS = 2**32 // 1000
"""Redis counts the microseconds before a restart in 32 bits."""
_NOT_RESTARTED = "ERR failed to restart the server. Check server logs."
_MAX_LONG = INT64_MAX
_PROTOCOL_TYPES = "string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false"

_NOT_HERE = frozenset(
    {
        "leak",
        "mallctl",
        "mallctl-str",
        "stringmatch-test",
    }
)
"""Redis's DEBUG subcommands that are refused: they need features that this server lacks."""

_SINCE_7_0 = frozenset(
    {
        b"client-eviction",
        b"clusterlink",
        b"drop-cluster-packet-filter",
        b"listpack",
        b"quicklist",
        b"quicklist-packed-threshold",
        b"replicate",
        b"replybuffer",
        b"set-disable-deny-scripts",
        b"stringmatch-len",
    }
)


@debug.command(
    "DEBUG",
    arity=-2,
    flags=ADMIN | NOSCRIPT | LOADING | STALE | PROTECTED,
    complexity="Depends on subcommand.",
    summary="A container for commands for testing.",
    syscmd=True,
)
def debug_(call: Call, argv: list[bytes]) -> Reply:
    """DEBUG subcommand [argument ...]

    The reply of the subcommand, which its function in this module describes. Raises an error for an unknown
    subcommand, for a wrong number of arguments, and for subcommands of Redis that this server lacks.
    """
    name = argv[1].lower().decode("utf-8", "replace")
    subcommand = _SUBCOMMANDS.get(name)
    if subcommand is not None:
        least, most, run = subcommand
        if least <= len(argv) - 2 <= most:
            return run(call, argv)
    if name in _NOT_HERE:
        raise CommandError(f"ERR DEBUG {name.upper()} is not supported by this server")
    if call.server.cluster is None and has(call.server.version, "valkey-9.2.0"):
        raise CommandError(debug_internals.NO_CLUSTER)
    raise subcommand_syntax(argv)


def _with_fewer(handler: Handler) -> Handler:
    """Wrap DEBUG for version 6.2: refuse the subcommands added in 7.0, and use 6.2's error text."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        if argv[1].lower() in _SINCE_7_0:
            raise subcommand_syntax(argv)
        return handler(call, argv)

    return reworded("^ERR unknown subcommand or", "ERR Unknown subcommand or")(run)


debug.before("7.2.0", "DEBUG", wrap=with_full_doubles)
debug.before("7.0.0", "DEBUG", wrap=_with_fewer)


def _sleep(call: Call, argv: list[bytes]) -> Reply:
    """SLEEP seconds: `OK` after the server has done nothing for that time. Invalid numbers count as 0."""
    matched = _NUMBER_PREFIX.match(argv[2])
    seconds = float(matched[0]) if matched else 0.0
    if 0 < seconds < _SLEEP_MAX_S:
        server = call.server
        server.host.freeze(1000 * seconds)
        # The sleep takes place after this function returns, outside the measured duration of the command. So
        # add it to that duration here.
        server.slept_ns += int(seconds * 1_000_000_000)
        server.blocking.not_before_ms = call.now_ms + int(1000 * seconds)
    return OK


def _segfault(call: Call, argv: list[bytes]) -> Reply:
    """SEGFAULT: no reply, because SIGSEGV ends the server."""
    return _crash(call, "SIGSEGV", f"Redis {call.server.config.release} crashed by signal: 11")


def _panic(call: Call, argv: list[bytes]) -> Reply:
    """PANIC, ASSERT, OOM: no reply, because the server is ended by SIGABRT, or exits with code 1 if
    `use-exit-on-panic` is set.
    """
    name = argv[1].decode().upper()
    signal_name = "" if call.server.config.flag("use-exit-on-panic") else "SIGABRT"
    return _crash(
        call, signal_name, f"Guru Meditation: DEBUG {name} called at Unix time {call.now_ms // 1000}"
    )


def _crash(call: Call, signal_name: str, message: str) -> Reply:
    # Close the connection first, so that no later request from this client runs.
    call.session.close(after_flush=False)
    call.server.host.crash(signal_name, message)
    return NO_REPLY


def _restart(call: Call, argv: list[bytes]) -> Reply:
    """RESTART, CRASH-AND-RECOVER [milliseconds]: no reply, because the server ends, and starts again later.

    RESTART first rewrites the config file and shuts down as SHUTDOWN NOW does. Raises an error if that fails.
    """
    delay_ms = min(max(integer(argv[2]), 0), _MAX_DELAY_MS) if len(argv) > 2 else 0
    server = call.server
    host, gracefully = server.host, argv[1].lower() == b"restart"
    try:
        if gracefully and (content := host.read_config_file()) is not None:
            host.write_config_file(rewritten(content, server.config, server.users.config_lines()))
    except OSError as error:
        host.log.warning(f"Can't restart: configuration rewrite process failed: {error.strerror}")
        raise CommandError(_NOT_RESTARTED) from None
    if not host.restart(delay_ms, gracefully=gracefully):
        raise CommandError(_NOT_RESTARTED)
    call.session.close(after_flush=False)
    return NO_REPLY


def _set_active_expire(call: Call, argv: list[bytes]) -> Reply:
    """SET-ACTIVE-EXPIRE 0|1: `OK`. With 0, expired keys are deleted only when they are accessed."""
    call.keyspace.active_expire_enabled = debug_internals.is_on(argv[2])
    return OK


def _digest(call: Call, argv: list[bytes]) -> Reply:
    """DIGEST: a status of 40 hexadecimal digits, the same for equal data."""
    return Status(keyspace_digest(call.keyspace).hex().encode())


def _digest_value(call: Call, argv: list[bytes]) -> Reply:
    """DIGEST-VALUE [key ...]: an array with a digest of each key's value, 40 hexadecimal digits long."""
    return [Status(value_digest(call.db, key).hex().encode()) for key in argv[2:]]


def _object(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT key: a status that describes the value. Raises an error if the key does not exist."""
    value = call.db.get_decoded(argv[2])
    if value is None:
        raise CommandError(NO_SUCH_KEY)
    idle_s = max(call.keyspace.lru_clock - value.lru, 0)
    text = (
        f"Value at:0x{id(value):012x} refcount:{refcount(call, value)} encoding:{value.encoding().decode()} "
        f"serializedlength:{_serialized_length(value)} lru:{value.lru & ACCESS_CLOCK_MASK} "
        f"lru_seconds_idle:{idle_s}"
    )
    return Status((text + _quicklist(value)).encode())


def _serialized_length(value: Value) -> int:
    if isinstance(value, ModuleValue):
        return sum(map(len, encode_module_value(value, compress=False)))
    if isinstance(value, Array) or value.is_bitmap or value.is_path_hash:
        _, pieces = encode_value(value, compress=False)
        return sum(map(len, pieces))
    return serialized_bytes(value)


def _quicklist(value: Value) -> str:
    if not isinstance(value, List) or value.quicklist is None:
        return ""
    nodes = value.quicklist.nodes
    return (
        f" ql_nodes:{len(nodes)} ql_avg_node:{len(value) / len(nodes):.2f} "
        f"ql_listpack_max:{value.quicklist.fill} ql_compressed:0 "
        f"ql_uncompressed_size:{sum(size for _, size in nodes)}"
    )


def _populate(call: Call, argv: list[bytes]) -> Reply:
    """POPULATE count [prefix [size]]: `OK`. Adds the strings `prefix:0`, `prefix:1`, …, unless they exist."""
    count = integer_between(argv[2], 0, _MAX_LONG, MUST_BE_POSITIVE)
    prefix = argv[3] if len(argv) > 3 else b"key"
    size = integer_between(argv[4], 0, _MAX_LONG, MUST_BE_POSITIVE) if len(argv) > 4 else 0
    db = call.db
    for number in range(count):
        key = b"%b:%d" % (prefix, number)
        if db.peek(key) is not None:
            continue
        data = b"value:%d" % number
        db.add(key, String(data[:size].ljust(size, b"\0") if size else data))
        # Send the keyspace event without counting a change, so that nothing is sent to replicas.
        db.notify(key, NOTIFY_GENERIC, b"populate")
    call.propagate_nothing()
    return OK


def _change_repl_id(call: Call, argv: list[bytes]) -> Reply:
    """CHANGE-REPL-ID: `OK`. This server gets a new replication id."""
    server = call.server
    server.host.log.notice("Changing replication IDs after receiving DEBUG change-repl-id")
    server.replication.change_id(server.background_random)
    return OK


def _replicate(call: Call, argv: list[bytes]) -> Reply:
    """REPLICATE word [word ...]: `OK`. Sends the words to the replicas as a command that is not run here."""
    if call.server.replicas is not None:
        call.server.replicas.replicate(argv[2:])
    return OK


def _error(call: Call, argv: list[bytes]) -> Reply:
    """ERROR text: an error reply with that text."""
    raise CommandError(argv[2])


def _log(call: Call, argv: list[bytes]) -> Reply:
    """LOG message: `OK`. The message is logged at level warning."""
    call.server.host.log.warning(f"DEBUG LOG: {argv[2].decode('utf-8', 'surrogateescape')}")
    return OK


def _protocol(call: Call, argv: list[bytes]) -> Reply:
    """PROTOCOL type: an example reply of that type.

    Raises an error for an unknown type, and for a push in RESP2.
    """
    kind = argv[2].lower()
    if kind == b"push" and call.resp < 3:
        raise CommandError("ERR RESP2 is not supported by this command")
    if kind not in _SAMPLES:
        raise CommandError(
            f"ERR Wrong protocol type name. Please use one of the following: {_PROTOCOL_TYPES}"
        )
    return _SAMPLES[kind]


def _reload(call: Call, argv: list[bytes]) -> Reply:
    """RELOAD [MERGE] [NOFLUSH] [NOSAVE]: `OK` after saving, deleting and loading all data.

    NOSAVE leaves out the saving, NOFLUSH the deletion. With MERGE, loaded keys and function libraries replace
    existing ones of the same name; without it, loading fails at such a name. Raises an error for other words,
    and if the snapshot file cannot be written or read. If reading fails, the data may be incomplete.
    """
    words = {word.upper() for word in argv[2:]}
    if not words <= {b"MERGE", b"NOFLUSH", b"NOSAVE"}:
        raise CommandError("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
    replaces = b"MERGE" in words

    def add_library(code: bytes) -> None:
        scripting_of(call.server).functions.load(code, may_replace=replaces, timeout_ms=None)

    persistence_of(call).reload(
        save=b"NOSAVE" not in words,
        flush=b"NOFLUSH" not in words,
        replaces=replaces,
        add_library=add_library,
    )
    return OK


def _load_aof(call: Call, argv: list[bytes]) -> Reply:
    """LOADAOF: `OK` after replacing all data by the content of the append-only file. Ignores all arguments.

    Raises an error if this server has no such file, or if loading fails; the data may be incomplete then.
    """
    # Loading the AOF may finish at once or in the background. In the first case its result is stored in
    # `errors` for an immediate reply; in the second, the reply is sent through `later`.
    later: LaterReply | None = None
    errors: list[CommandError | None] = []

    def loaded(error: CommandError | None) -> None:
        if later is None:
            errors.append(error)
        else:
            later.finish(error or OK)

    started_ns = call.server.monotonic_ns()
    append_only_of(call).reload(loaded)
    if not errors:
        later = LaterReply(call, argv, started_ns)
        return NO_REPLY
    if errors[0] is not None:
        raise errors[0]
    return OK


def _help(call: Call, argv: list[bytes]) -> Reply:
    """HELP: the help text of DEBUG, as an array of status lines."""
    return help_lines(argv[0], _HELP)


_SAMPLES: dict[bytes, Reply] = {
    b"string": b"Hello World",
    b"integer": 12345,
    b"double": 3.141,
    b"bignum": BigNumber(b"1234567999999999999999999999999999999"),
    b"null": None,
    b"array": [0, 1, 2],
    b"set": SetReply([0, 1, 2]),
    b"map": {0: FALSE, 1: TRUE, 2: FALSE},
    b"attrib": Attributed({b"key-popularity": [b"key:123", 90]}, b"Some real reply following the attribute"),
    # The push message comes after the text: Redis sends the reply of a command before any push messages.
    b"push": Replies([b"Some real reply following the push reply", Push([b"server-cpu-usage", 42])]),
    b"verbatim": Verbatim(b"This is a verbatim\nstring"),
    b"true": TRUE,
    b"false": FALSE,
}

_ANY_NUMBER = 1 << 30
_SUBCOMMANDS: dict[str, tuple[int, int, Callable[[Call, list[bytes]], Reply]]] = {
    "aof-flush-sleep": (1, 1, debug_internals.slow_append_only_file),
    "assert": (0, _ANY_NUMBER, _panic),
    "change-repl-id": (0, 0, _change_repl_id),
    "client-eviction": (0, 0, debug_internals.client_eviction),
    "clusterlink": (3, 3, debug_internals.cluster_link),
    "config-rewrite-force-all": (0, 0, debug_internals.rewrite_all),
    "crash-and-recover": (0, _ANY_NUMBER, _restart),
    "digest": (0, 0, _digest),
    "digest-value": (0, _ANY_NUMBER, _digest_value),
    "drop-cluster-packet-filter": (1, 1, debug_internals.drop_packets),
    "error": (1, 1, _error),
    "help": (0, 0, _help),
    "htstats": (1, _ANY_NUMBER, debug_internals.table_statistics),
    "htstats-key": (1, _ANY_NUMBER, debug_internals.key_table_statistics),
    "listpack": (1, 1, debug_internals.listpack),
    "loadaof": (0, _ANY_NUMBER, _load_aof),
    "log": (1, 1, _log),
    "object": (1, 1, _object),
    "oom": (0, _ANY_NUMBER, _panic),
    "panic": (0, _ANY_NUMBER, _panic),
    "pause-cron": (1, 1, debug_internals.pause_cron),
    "populate": (1, 3, _populate),
    "protocol": (1, 1, _protocol),
    "quicklist": (1, 2, debug_values.quicklist),
    "quicklist-packed-threshold": (1, 1, debug_values.packed_threshold),
    "reload": (0, _ANY_NUMBER, _reload),
    "replicate": (1, _ANY_NUMBER, _replicate),
    "replybuffer": (2, 2, debug_internals.reply_buffer),
    "restart": (0, _ANY_NUMBER, _restart),
    "sdslen": (1, 1, debug_values.string_lengths),
    "segfault": (0, _ANY_NUMBER, _segfault),
    "set-active-expire": (1, 1, _set_active_expire),
    "set-disable-deny-scripts": (1, 1, debug_internals.disable_deny_scripts),
    "set-skip-checksum-validation": (1, 1, debug_internals.skip_checksums),
    "sleep": (1, 1, _sleep),
    "structsize": (0, 0, debug_values.struct_sizes),
}
"""For each subcommand: minimum and maximum number of arguments, and its function."""

_HELP = """
AOF-FLUSH-SLEEP <microsec>
    Sleep for <microsec> before each write to the AOF, like a slow disk.
ASSERT
    Crash by assertion failed.
CHANGE-REPL-ID
    Change the replication IDs of the instance.
    Dangerous: should be used only for testing the replication subsystem.
CONFIG-REWRITE-FORCE-ALL
    Like CONFIG REWRITE but writes all configuration options, including
    keywords not listed in original configuration file or default values.
CRASH-AND-RECOVER [<milliseconds>]
    Hard crash and restart after a <milliseconds> delay (default 0).
DIGEST
    Output a hex signature representing the current DB content.
DIGEST-VALUE <key> [<key> ...]
    Output a hex signature of the values of all the specified keys.
ERROR <string>
    Return a Redis protocol error with <string> as message. Useful for clients
    unit tests to simulate Redis errors.
LOG <message>
    Write <message> to the server log.
HTSTATS <dbid>
    Return hash table statistics of the specified Redis database.
HTSTATS-KEY <key>
    Like HTSTATS but for the hash table stored at <key>'s value.
LOADAOF
    Flush the AOF buffers on disk and reload the AOF in memory.
OBJECT <key>
    Show low level info about `key` and associated value.
DROP-CLUSTER-PACKET-FILTER <packet-type>
    Drop all packets that match the filtered type. Set to -1 allow all packets.
CLUSTERLINK KILL <FROM|TO|ALL> <node-id>
    Close the links of the cluster bus with a node.
OOM
    Crash the server simulating an out-of-memory error.
PANIC
    Crash the server simulating a panic.
POPULATE <count> [<prefix>] [<size>]
    Create <count> string keys named key:<num>. If <prefix> is specified then
    it is used instead of the 'key' prefix. These are not propagated to
    replicas. Cluster slots are not respected so keys not belonging to the
    current node can be created in cluster mode.
PROTOCOL <type>
    Reply with a test value of the specified type. <type> can be: string,
    integer, double, bignum, null, array, set, map, attrib, push, verbatim,
    true, false.
RELOAD [option ...]
    Save the RDB on disk and reload it back to memory. Valid <option> values:
    * MERGE: conflicting keys will be loaded from RDB.
    * NOFLUSH: the existing database will not be removed before load, but
      conflicting keys will generate an error.
    * NOSAVE: the database will be loaded from an existing RDB file.
    Examples:
    * DEBUG RELOAD: verify that the server is able to persist, flush and reload
      the database.
    * DEBUG RELOAD NOSAVE: replace the current database with the contents of an
      existing RDB file.
    * DEBUG RELOAD NOSAVE NOFLUSH MERGE: add the contents of an existing RDB
      file to the database.
REPLICATE <string>
    Replicates the provided string to replicas, allowing data divergence.
RESTART [<milliseconds>]
    Graceful restart: save config, db, restart after a <milliseconds> delay (default 0).
SDSLEN <key>
    Show low level SDS string info representing `key` and value.
SEGFAULT
    Crash the server with sigsegv.
SET-ACTIVE-EXPIRE <0|1>
    Setting it to 0 disables expiring keys in background when they are not
    accessed (otherwise the Redis behavior). Setting it to 1 reenables back the
    default.
QUICKLIST-PACKED-THRESHOLD <size>
    Sets the threshold for elements to be inserted as plain vs packed nodes
    Default value is 1GB, allows values up to 4GB. Setting to 0 restores to default.
SET-DISABLE-DENY-SCRIPTS <0|1>
    Setting it to 1 allows scripts to run commands that are denied to them.
SET-SKIP-CHECKSUM-VALIDATION <0|1>
    Enables or disables checksum checks for RDB files and RESTORE's payload.
SLEEP <seconds>
    Stop the server for <seconds>. Decimals allowed.
STRUCTSIZE
    Return the size of different Redis core C structures.
LISTPACK <key>
    Show low level info about the listpack encoding of <key>.
QUICKLIST <key> [<0|1>]
    Show low level info about the quicklist encoding of <key>.
    The optional argument (0 by default) sets the level of detail
CLIENT-EVICTION
    Show the size classes of clients from which maxmemory-clients evicts.
PAUSE-CRON <0|1>
    Stop periodic cron job processing.
REPLYBUFFER PEAK-RESET-TIME <NEVER|RESET|time>
    Set after how many milliseconds the peak use of a reply buffer is forgotten.
    NEVER keeps it, RESET restores the default.
REPLYBUFFER RESIZING <0|1>
    Enable or disable the reply buffer resize cron job
"""
