"""Commands that read or replace a string.

Counters, ranges and commands for several keys have their own modules.
"""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.arguments.expiry import (
    EX,
    EXPIRE_TEXT_OF_6_2,
    GET,
    GETEX_OPTIONS,
    KEEPTTL,
    NX,
    PERSIST,
    PX,
    PXAT,
    SET_OPTIONS,
    XX,
    DeleteOverdue,
    deadline_ms,
    delete_overdue,
    expire_overdue,
    parse_options,
)
from pyredis_cluster.config.events import NOTIFY_GENERIC, NOTIFY_STRING
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, READONLY, WRITE, Category, Handler
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.keyspec import (
    ACCESS,
    DELETE,
    INSERT,
    OW,
    RO,
    RW,
    UPDATE,
    VARIABLE_FLAGS,
    KeyFlag,
    KeyRange,
)
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.reply import OK, Reply

strings = Group("string", Category.STRING)


@strings.command(
    "GET",
    arity=2,
    flags=READONLY | FAST,
    keys=KeyRange(1, flags=RO | ACCESS),
    syntax="key",
    summary="Returns the value of a key.",
)
def get(call: Call, argv: list[bytes]) -> Reply:
    """GET key

    The value as a bulk string, nil if the key does not exist.
    """
    value = call.db.read(argv[1], String)
    return None if value is None else value.data


def key_flags_of_set(argv: list[bytes]) -> KeyFlag:
    """The key flags of a SET request: it overwrites its key, and with the option GET also reads it."""
    if any(word.lower() == b"get" for word in argv[3:]):
        return RW | ACCESS | UPDATE
    return OW | UPDATE


@strings.command(
    "SET",
    arity=-3,
    flags=WRITE | DENYOOM,
    keys=KeyRange(
        1,
        flags=RW | ACCESS | UPDATE | VARIABLE_FLAGS,
        notes="RW and ACCESS due to the optional `GET` argument",
    ),
    key_flags_of=key_flags_of_set,
    syntax="key value [NX | XX]@2.6.12 [GET@6.2.0] [EX seconds@2.6.12 | PX milliseconds@2.6.12 | EXAT "
    "unix-time-seconds@6.2.0 | PXAT unix-time-milliseconds@6.2.0 | KEEPTTL@6.0.0]",
    summary="Sets a key to a string, replacing an existing value.",
    history=(
        ("2.6.12", "Added the `EX`, `PX`, `NX` and `XX` options."),
        ("6.0.0", "Added the `KEEPTTL` option."),
        ("6.2.0", "Added the `GET`, `EXAT` and `PXAT` option."),
        ("7.0.0", "Allowed the `NX` and `GET` options to be used together."),
    ),
)
def set_(call: Call, argv: list[bytes]) -> Reply:
    """SET key value [NX | XX] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]

    `OK`, or nil if NX or XX prevented the change. With GET the old value, nil if there was none.
    """
    if len(argv) != 3:
        return _set_with_options(call, argv)
    key = argv[1]
    db = call.db
    keyspace = call.keyspace
    old = db.values.get(key)
    if type(old) is String and key not in db.expires:
        # Change the String object of the existing key. This is faster than replacing it, which would also
        # update the database's indexes of keys.
        if keyspace.on_write is None:
            old.lru = keyspace.lru_clock
        else:
            keyspace.on_write(db, key, old)
        old.data = argv[2]
    else:
        db.put(key, String(argv[2]))
    if keyspace.observer is None:
        keyspace.dirty += 1
    else:
        if keyspace.reports_overwrites and db.values[key] is old:
            db.notify_overwrite(key, old)
        db.changed(key, NOTIFY_STRING, b"set")
    return OK


def _set_with_options(call: Call, argv: list[bytes]) -> Reply:
    flags, time = parse_options(argv, 3, SET_OPTIONS)
    when_ms = None if time is None else deadline_ms(call, time, flags, "set")
    db = call.db
    key = argv[1]
    reply: Reply = OK
    if flags & GET:
        old = db.read(key, String)
        reply = None if old is None else old.data
    if flags & (NX | XX):
        is_there = db.write_any(key) is not None
        if is_there if flags & NX else not is_there:
            return reply if flags & GET else None
    store_string(call, key, argv[2], when_ms, keep_ttl=bool(flags & KEEPTTL))
    if db.keyspace.propagate is None:
        return reply
    if when_ms is not None:
        if not flags & PXAT:
            call.propagate(b"SET", key, argv[2], b"PXAT", b"%d" % when_ms)
    elif flags & GET:
        call.propagate(*argv[:3], *[word for word in argv[3:] if word.lower() != b"get"])
    return reply


def store_string(
    call: Call, key: bytes, data: bytes, when_ms: int | None = None, *, keep_ttl: bool = False
) -> None:
    """Set `key` to a string with an optional expiry time, and publish the events `set` and `expire`."""
    db = call.db
    kept_ms = db.expires.get(key) if keep_ttl and db.peek(key) is not None else None
    db.put(key, String(data))
    if kept_ms is not None:
        db.set_expire(key, kept_ms)
    db.changed(key, NOTIFY_STRING, b"set")
    if when_ms is not None:
        db.set_expire(key, when_ms)
        db.notify(key, NOTIFY_GENERIC, b"expire")


@strings.command(
    "SETNX",
    arity=3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=OW | INSERT),
    syntax="key value",
    summary="Sets a key to a string unless the key exists.",
    deprecated_since="2.6.12",
    replaced_by="`SET` with the `NX` argument",
)
def setnx(call: Call, argv: list[bytes]) -> Reply:
    """SETNX key value

    1 if the key was set, 0 if it exists.
    """
    if call.db.write_any(argv[1]) is not None:
        return 0
    store_string(call, argv[1], argv[2])
    return 1


@strings.command(
    "SETEX",
    arity=4,
    flags=WRITE | DENYOOM,
    keys=KeyRange(1, flags=OW | UPDATE),
    since="2.0.0",
    syntax="key seconds value",
    summary="Sets a key to a string with an expiry time in seconds.",
    deprecated_since="2.6.12",
    replaced_by="`SET` with the `EX` argument",
)
def setex(call: Call, argv: list[bytes]) -> Reply:
    """SETEX key seconds value

    `OK`: the key has this value, and expires after that time. Raises an error if the time is not a positive
    integer.
    """
    return _set_expiring(call, argv, EX, "setex")


@strings.command(
    "PSETEX",
    arity=4,
    flags=WRITE | DENYOOM,
    keys=KeyRange(1, flags=OW | UPDATE),
    since="2.6.0",
    syntax="key milliseconds value",
    summary="Sets a key to a string with an expiry time in milliseconds.",
    deprecated_since="2.6.12",
    replaced_by="`SET` with the `PX` argument",
)
def psetex(call: Call, argv: list[bytes]) -> Reply:
    """PSETEX key milliseconds value

    `OK`: the key has this value, and expires after that time. Raises an error if the time is not a positive
    integer.
    """
    return _set_expiring(call, argv, PX, "psetex")


def _set_expiring(call: Call, argv: list[bytes], unit: int, command: str) -> Reply:
    key = argv[1]
    when_ms = deadline_ms(call, argv[2], unit, command)
    store_string(call, key, argv[3], when_ms)
    call.propagate(b"SET", key, argv[3], b"PXAT", b"%d" % when_ms)
    return OK


@strings.command(
    "GETSET",
    arity=3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | UPDATE),
    syntax="key value",
    summary="Sets a key to a string and returns the old value.",
    deprecated_since="6.2.0",
    replaced_by="`SET` with the `!GET` argument",
)
def getset(call: Call, argv: list[bytes]) -> Reply:
    """GETSET key value

    The old value, nil if there was none.
    """
    key = argv[1]
    old = call.db.read(key, String)
    reply = None if old is None else old.data
    store_string(call, key, argv[2])
    call.propagate(b"SET", key, argv[2])
    return reply


@strings.command(
    "GETDEL",
    arity=2,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | DELETE),
    since="6.2.0",
    syntax="key",
    summary="Returns the string at a key and deletes the key.",
)
def getdel(call: Call, argv: list[bytes]) -> Reply:
    """GETDEL key

    The value of the deleted key, nil if it does not exist.
    """
    key = argv[1]
    db = call.db
    value = db.read(key, String)
    if value is None:
        return None
    db.discard(key)
    db.changed(key, NOTIFY_GENERIC, b"del")
    call.propagate(b"DEL", key)
    return value.data


@strings.command(
    "GETEX",
    arity=-2,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | UPDATE, notes="RW and UPDATE because it changes the TTL"),
    since="6.2.0",
    syntax="key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | "
    "PERSIST]",
    summary="Returns the string at a key and changes the key's expiry time.",
)
def getex(call: Call, argv: list[bytes], delete: DeleteOverdue = delete_overdue) -> Reply:
    """GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]

    The value, nil if the key does not exist. A time in the past deletes the key.
    """
    flags, time = parse_options(argv, 2, GETEX_OPTIONS)
    key = argv[1]
    db = call.db
    value = db.read(key, String)
    if value is None:
        return None
    if time is not None:
        when_ms = deadline_ms(call, time, flags, "getex")
        if when_ms <= call.now_ms and db.keyspace.expires_on_access:
            delete(call, key)
        else:
            db.set_expire(key, when_ms)
            db.changed(key, NOTIFY_GENERIC, b"expire")
            call.propagate(b"PEXPIREAT", key, b"%d" % when_ms)
    elif flags & PERSIST and db.remove_expire(key):
        db.changed(key, NOTIFY_GENERIC, b"persist")
        call.propagate(b"PERSIST", key)
    return value.data


@around
def _without_nx_get(handler: Handler, call: Call, argv: list[bytes]) -> Reply:
    """Wrap SET for version 6.2, where NX together with GET is a syntax error."""
    if len(argv) > 4:
        words = [word.lower() for word in argv[3:]]
        if b"nx" in words and b"get" in words:
            raise CommandError(SYNTAX_ERROR)
    return handler(call, argv)


strings.before("7.0.0", "SET", wrap=_without_nx_get)
strings.before("7.0.0", "SET", "SETEX", "PSETEX", "GETEX", wrap=EXPIRE_TEXT_OF_6_2)


strings.since("valkey-8.1.0", "GETEX")(partial(getex, delete=expire_overdue))


@strings.since("valkey-9.1.0", "GETEX")
def checked_getex(call: Call, argv: list[bytes]) -> Reply:
    """GETEX, which refuses an invalid time before it looks for the key."""
    flags, time = parse_options(argv, 2, GETEX_OPTIONS)
    if time is not None:
        deadline_ms(call, time, flags, "getex")
    return getex(call, argv, expire_overdue)


strings.since("valkey-9.0.0", "GETSET", "PSETEX", "SETEX", "SETNX", deprecated_since="", replaced_by="")
