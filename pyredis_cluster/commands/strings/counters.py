"""Commands that add to numbers in strings."""

from __future__ import annotations

from pyredis_cluster.commands.strings.values import strings
from pyredis_cluster.config.events import NOTIFY_STRING
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, WRITE
from pyredis_cluster.execution.declarations.keyspec import ACCESS, RW, UPDATE, KeyRange
from pyredis_cluster.keyspace.types.string import PlainText, String
from pyredis_cluster.protocol.errors import NOT_AN_INTEGER, OVERFLOW, CommandError
from pyredis_cluster.protocol.numbers import INT64_MAX, INT64_MIN, integer
from pyredis_cluster.protocol.reply import Reply

_DECREMENT_OVERFLOW = "ERR decrement would overflow"
_NOT_FINITE = "ERR increment would produce NaN or Infinity"
_ZERO_DIGIT = ord("0")
_KEY = KeyRange(1, flags=RW | ACCESS | UPDATE)
_FLAGS = WRITE | DENYOOM | FAST


@strings.command(
    "INCR",
    arity=2,
    flags=_FLAGS,
    keys=_KEY,
    syntax="key",
    summary="Adds one to the integer at a key, which is 0 if the key does not exist.",
)
def incr(call: Call, argv: list[bytes]) -> Reply:
    """INCR key

    The new value. Raises an error if the value is not a 64-bit integer.
    """
    return _add(call, argv[1], 1)


@strings.command(
    "DECR",
    arity=2,
    flags=_FLAGS,
    keys=_KEY,
    syntax="key",
    summary="Subtracts one from the integer at a key, which is 0 if the key does not exist.",
)
def decr(call: Call, argv: list[bytes]) -> Reply:
    """DECR key

    The new value. Raises an error if the value is not a 64-bit integer.
    """
    return _add(call, argv[1], -1)


@strings.command(
    "INCRBY",
    arity=3,
    flags=_FLAGS,
    keys=_KEY,
    syntax="key increment",
    summary="Adds to the integer at a key, which is 0 if the key does not exist.",
)
def incrby(call: Call, argv: list[bytes]) -> Reply:
    """INCRBY key increment

    The new value. Raises an error unless the old value, the increment and their sum are 64-bit integers.
    """
    return _add(call, argv[1], integer(argv[2]))


@strings.command(
    "DECRBY",
    arity=3,
    flags=_FLAGS,
    keys=_KEY,
    syntax="key decrement",
    summary="Subtracts from the integer at a key, which is 0 if the key does not exist.",
)
def decrby(call: Call, argv: list[bytes]) -> Reply:
    """DECRBY key decrement

    The new value. Raises an error unless the old value, the decrement and the result are 64-bit integers, and
    for the smallest 64-bit integer as decrement.
    """
    decrement = integer(argv[2])
    if decrement == INT64_MIN:
        raise CommandError(_DECREMENT_OVERFLOW)
    return _add(call, argv[1], -decrement)


def _add(call: Call, key: bytes, increment: int) -> int:
    db = call.db
    value = db.write(key, String)
    if value is None:
        db.add(key, String(b"%d" % increment))
        db.changed(key, NOTIFY_STRING, b"incrby")
        return increment
    data = value.data
    if len(data) < 19 and data.isdigit() and data[0] != _ZERO_DIGIT:
        # The usual case: the stored value is a positive number of up to 18 digits, so it is a valid 64-bit
        # integer and needs no strict parsing.
        number = int(data) + increment
    else:
        number = integer(bytes(data), NOT_AN_INTEGER) + increment
    if not INT64_MIN <= number <= INT64_MAX:
        raise CommandError(OVERFLOW)
    value.data = b"%d" % number
    db.changed(key, NOTIFY_STRING, b"incrby")
    return number


@strings.command(
    "INCRBYFLOAT",
    arity=3,
    flags=_FLAGS,
    keys=_KEY,
    since="2.6.0",
    syntax="key increment:double",
    summary="Adds to the float at a key, which is 0 if the key does not exist.",
)
def incrbyfloat(call: Call, argv: list[bytes]) -> Reply:
    """INCRBYFLOAT key increment

    The new value as a bulk string. Raises an error unless the old value and the increment are floats and
    their sum is finite.
    """
    from pyredis_cluster.protocol.long_double import add, format_long_double, long_double

    key = argv[1]
    db = call.db
    value = db.write(key, String)
    old = long_double(bytes(value.data) if value is not None else b"0")
    increment = long_double(argv[2])
    total = add(old, increment)
    if total is None:
        raise CommandError(_NOT_FINITE)
    data = PlainText(format_long_double(total))
    if value is None:
        db.add(key, String(data))
    else:
        value.data = data
    db.changed(key, NOTIFY_STRING, b"incrbyfloat")
    # Replicas get the result as a SET, because the sum may be rounded differently on their machines.
    call.propagate(b"SET", key, bytes(data), b"KEEPTTL")
    return data
