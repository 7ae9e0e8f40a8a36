"""Commands about the expiry times of hash fields, which are new in Redis 7.4."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final, cast

from pyredis_cluster.config.events import NOTIFY_HASH
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import DENYOOM, FAST, READONLY, WRITE, Category
from pyredis_cluster.execution.keyspec import ACCESS, RO, RW, UPDATE, KeyRange
from pyredis_cluster.keyspace.field_expiry import TimedDatabase
from pyredis_cluster.keyspace.types.hash import Hash
from pyredis_cluster.keyspace.types.timed_hash import TimedHash
from pyredis_cluster.protocol.errors import CommandError, invalid_expire_time
from pyredis_cluster.protocol.numbers import INT64_MAX, integer, integer_or_none
from pyredis_cluster.protocol.reply import Reply

hashes: Final = Additions("hash", Category.HASH)

_LATEST_MS: Final = (1 << 46) - 1
_NO_FIELD: Final = -2
_NO_TIME: Final = -1
_NOT_MET: Final = 0
_DONE: Final = 1
_DELETED: Final = 2

_NEGATIVE = CommandError("ERR invalid expire time, must be >= 0")
_NO_FIELDS = CommandError("ERR Mandatory argument FIELDS is missing or not at the right position")
_BAD_COUNT = CommandError("ERR Number of fields must be a positive integer")
_BAD_COUNT_TO_EXPIRE = CommandError("ERR Parameter `numFields` should be greater than 0")
_WRONG_COUNT = CommandError("ERR The `numfields` parameter must match the number of arguments")

_CONDITIONS: dict[bytes, Callable[[int | None, int], bool]] = {
    b"nx": lambda old_ms, when_ms: old_ms is None,
    b"xx": lambda old_ms, when_ms: old_ms is not None,
    b"gt": lambda old_ms, when_ms: old_ms is not None and when_ms > old_ms,
    b"lt": lambda old_ms, when_ms: old_ms is None or when_ms < old_ms,
}
"""Functions that take the old and the new expiry time of a field, and return whether to set the new one.

Both are Unix times in milliseconds. The old one is None if the field never expires.
"""

_FIELDS = "FIELDS (numfields:integer field ...)"
_CONDITION = "[NX | XX | GT | LT]"
_COMPLEXITY = "O(N) where N is the number of specified fields"

_setter = partial(
    hashes.command,
    arity=-6,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | UPDATE),
    since="7.4.0",
    complexity=_COMPLEXITY,
)
_getter = partial(
    hashes.command,
    arity=-5,
    flags=READONLY | FAST,
    keys=KeyRange(1, flags=RO | ACCESS),
    since="7.4.0",
    complexity=_COMPLEXITY,
    syntax=f"key {_FIELDS}",
)


@_setter(
    "HEXPIRE",
    syntax=f"key seconds {_CONDITION} {_FIELDS}",
    summary="Sets the expiry time of hash fields, in seconds from now.",
)
def hexpire(call: Call, argv: list[bytes]) -> Reply:
    """HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]

    For each field: 1 if the time was set, 2 if the field was deleted since the time has passed, 0 if the
    condition is not met, -2 if there is no such field. Raises WRONG_TYPE, and errors for invalid arguments.
    """
    return _expire(call, argv, "hexpire", unit_ms=1000, origin_ms=call.now_ms)


@_setter(
    "HPEXPIRE",
    syntax=f"key milliseconds {_CONDITION} {_FIELDS}",
    summary="Sets the expiry time of hash fields, in milliseconds from now.",
)
def hpexpire(call: Call, argv: list[bytes]) -> Reply:
    """HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]

    The same as HEXPIRE, with a time in milliseconds.
    """
    return _expire(call, argv, "hpexpire", unit_ms=1, origin_ms=call.now_ms)


@_setter(
    "HEXPIREAT",
    syntax=f"key unix-time-seconds {_CONDITION} {_FIELDS}",
    summary="Sets the expiry time of hash fields as a Unix time in seconds.",
)
def hexpireat(call: Call, argv: list[bytes]) -> Reply:
    """HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]

    The same as HEXPIRE, with a Unix time instead of the seconds from now.
    """
    return _expire(call, argv, "hexpireat", unit_ms=1000, origin_ms=0)


@_setter(
    "HPEXPIREAT",
    syntax=f"key unix-time-milliseconds {_CONDITION} {_FIELDS}",
    summary="Sets the expiry time of hash fields as a Unix time in milliseconds.",
)
def hpexpireat(call: Call, argv: list[bytes]) -> Reply:
    """HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]

    The same as HEXPIRE, with a Unix time in milliseconds instead of the seconds from now.
    """
    return _expire(call, argv, "hpexpireat", unit_ms=1, origin_ms=0)


def _expire(call: Call, argv: list[bytes], command: str, *, unit_ms: int, origin_ms: int) -> Reply:
    key = argv[1]
    db = cast("TimedDatabase", call.db)
    value = db.write(key, Hash)
    when_ms = integer(argv[2])
    if when_ms < 0:
        raise _NEGATIVE
    when_ms = when_ms * unit_ms + origin_ms
    if when_ms > _LATEST_MS:
        raise invalid_expire_time(command)
    is_met = _CONDITIONS.get(argv[3].lower())
    fields = _fields(argv, 3 if is_met is None else 4, _BAD_COUNT_TO_EXPIRE)
    if value is None:
        return [_NO_FIELD] * len(fields)
    # If the time has passed, delete the fields at once. Only a replica, and a server that loads an AOF, must
    # keep them until an HDEL arrives.
    keyspace = call.keyspace
    if when_ms <= keyspace.now_ms and keyspace.expires_on_access and not keyspace.keeps_expired:
        return _delete(call, key, value, when_ms, is_met, fields)
    timed = value if isinstance(value, TimedHash) else TimedHash.from_hash(value)
    if timed is not value:
        db.values[key] = timed
    replies = []
    changed = []
    for field in fields:
        if field not in timed.fields:
            replies.append(_NO_FIELD)
        elif is_met is not None and not is_met(timed.times.get(field), when_ms):
            replies.append(_NOT_MET)
        else:
            timed.set_time(field, when_ms)
            replies.append(_DONE)
            changed.append(field)
    if changed:
        db.follow(key, timed)
        db.changed(key, NOTIFY_HASH, b"hexpire", len(changed))
        call.propagate(b"HPEXPIREAT", key, b"%d" % when_ms, b"FIELDS", b"%d" % len(changed), *changed)
    return replies


def _delete(
    call: Call,
    key: bytes,
    value: Hash,
    when_ms: int,
    is_met: Callable[[int | None, int], bool] | None,
    fields: list[bytes],
) -> list[int]:
    """Delete the given fields, because their new expiry time `when_ms` has passed.

    Fields that do not meet the condition `is_met` are kept. Returns the reply for each field.
    """
    times = value.times if isinstance(value, TimedHash) else {}
    replies = []
    deleted = 0
    for field in fields:
        if field not in value.fields:
            replies.append(_NO_FIELD)
        elif is_met is not None and not is_met(times.get(field), when_ms):
            replies.append(_NOT_MET)
        else:
            value.delete(field)
            call.propagate(b"HDEL", key, field)
            replies.append(_DELETED)
            deleted += 1
    if deleted:
        call.db.changed(key, NOTIFY_HASH, b"hdel", deleted)
        call.db.delete_if_empty(key, value)
    return replies


def _fields(argv: list[bytes], place: int, bad_count: CommandError) -> list[bytes]:
    """The fields in `FIELDS numfields field [field ...]`. They are the words of `argv` from `place` on.

    Raises `bad_count` if `numfields` is not a positive integer, and other errors if a word is missing or the
    number of fields is another one.
    """
    if len(argv) < place + 3 or argv[place].lower() != b"fields":
        raise _NO_FIELDS
    count = integer_or_none(argv[place + 1])
    if count is None or not 0 < count <= INT64_MAX:
        raise bad_count
    fields = argv[place + 2 :]
    if count != len(fields):
        raise _WRONG_COUNT
    return fields


@_getter("HTTL", summary="Returns the seconds until hash fields expire.")
def httl(call: Call, argv: list[bytes]) -> Reply:
    """HTTL key FIELDS numfields field [field ...]

    For each field: the seconds until it expires, rounded up; -1 if it never does, -2 if it does not exist.
    """
    return _times(call, argv, lambda when_ms: _seconds(when_ms - call.now_ms))


@_getter("HPTTL", summary="Returns the milliseconds until hash fields expire.")
def hpttl(call: Call, argv: list[bytes]) -> Reply:
    """HPTTL key FIELDS numfields field [field ...]

    For each field: the milliseconds until it expires; -1 if it never does, -2 if it does not exist.
    """
    return _times(call, argv, lambda when_ms: when_ms - call.now_ms)


@_getter("HEXPIRETIME", summary="Returns the Unix times at which hash fields expire, in seconds.")
def hexpiretime(call: Call, argv: list[bytes]) -> Reply:
    """HEXPIRETIME key FIELDS numfields field [field ...]

    For each field: when it expires, a Unix time in seconds, rounded up; -1 if it never does, -2 if it does
    not exist.
    """
    return _times(call, argv, _seconds)


@_getter("HPEXPIRETIME", summary="Returns the Unix times at which hash fields expire, in milliseconds.")
def hpexpiretime(call: Call, argv: list[bytes]) -> Reply:
    """HPEXPIRETIME key FIELDS numfields field [field ...]

    For each field: when it expires, a Unix time in milliseconds; -1 if it never does, -2 if it does not
    exist.
    """
    return _times(call, argv, int)


def _seconds(time_ms: int) -> int:
    return -(-time_ms // 1000)


def _times(call: Call, argv: list[bytes], show: Callable[[int], int]) -> Reply:
    value = call.db.read(argv[1], Hash)
    fields = _fields(argv, 2, _BAD_COUNT)
    if value is None:
        return [_NO_FIELD] * len(fields)
    times = value.times if isinstance(value, TimedHash) else {}
    return [
        _NO_FIELD
        if field not in value.fields
        else _NO_TIME
        if (when_ms := times.get(field)) is None
        else show(when_ms)
        for field in fields
    ]


@hashes.command(
    "HPERSIST",
    arity=-5,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | UPDATE),
    since="7.4.0",
    syntax=f"key {_FIELDS}",
    summary="Removes the expiry time of hash fields.",
    complexity=_COMPLEXITY,
)
def hpersist(call: Call, argv: list[bytes]) -> Reply:
    """HPERSIST key FIELDS numfields field [field ...]

    For each field: 1 if its expiry time was removed, -1 if it had none, -2 if there is no such field.
    """
    value = call.db.write(argv[1], Hash)
    fields = _fields(argv, 2, _BAD_COUNT)
    if value is None:
        return [_NO_FIELD] * len(fields)
    replies = []
    for field in fields:
        if field not in value.fields:
            replies.append(_NO_FIELD)
        else:
            replies.append(_DONE if isinstance(value, TimedHash) and value.persist(field) else _NO_TIME)
    changes = replies.count(_DONE)
    if changes:
        call.db.changed(argv[1], NOTIFY_HASH, b"hpersist", changes)
    return replies
