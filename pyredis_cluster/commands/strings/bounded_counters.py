"""INCREX: adds to a number within bounds, and sets its expiry time."""

from __future__ import annotations

from collections.abc import Callable
from fractions import Fraction
from typing import NamedTuple, TypeVar

from pyredis_cluster.commands.arguments.expiry import EX, EXAT, PX, PXAT, deadline_ms, delete_overdue
from pyredis_cluster.commands.arguments.write_options import has_passed
from pyredis_cluster.commands.strings.values import strings
from pyredis_cluster.config.events import NOTIFY_GENERIC, NOTIFY_STRING
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, WRITE
from pyredis_cluster.execution.declarations.keyspec import ACCESS, RW, UPDATE, KeyRange
from pyredis_cluster.keyspace.types.string import PlainText, String
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.long_double import (
    LARGEST,
    LongDouble,
    add,
    format_long_double,
    long_double,
    rounded_sum,
)
from pyredis_cluster.protocol.numbers import INT64_MAX, INT64_MIN, integer
from pyredis_cluster.protocol.reply import Raw, Reply

_Number = TypeVar("_Number", int, LongDouble)
_Options = dict[bytes, bytes]

_TIMES = {b"ex": EX, b"px": PX, b"exat": EXAT, b"pxat": PXAT}
_FLAGS = (b"saturate", b"persist", b"enx")
_WITH_ARGUMENT = (b"byint", b"byfloat", b"lbound", b"ubound", *_TIMES)
_EXCLUSIVE = ({b"byint", b"byfloat"}, {b"persist", *_TIMES}, {b"persist", b"enx"})

_ENX_WITHOUT_TIME = "ERR ENX flag requires an expiration"
_CROSSED_BOUNDS = "ERR LBOUND can't be greater than UBOUND"
_INFINITE_INCREMENT = "ERR BYFLOAT increment cannot be Infinity"
_INFINITE_VALUE = "ERR value cannot be Infinity"
_INTEGER_OVERFLOW = "ERR applied increment would overflow"
_FLOAT_OVERFLOW = "ERR applied increment would be Infinity"


class _Outcome(NamedTuple):
    """The value to store, None if the sum is out of bounds, and the reply."""

    data: bytes | None
    reply: Reply


def _parse_options(arguments: list[bytes]) -> _Options:
    options: _Options = {}
    words = iter(arguments)
    for word in map(bytes.lower, words):
        argument = b"" if word in _FLAGS else next(words, None) if word in _WITH_ARGUMENT else None
        if argument is None or word in options:
            raise CommandError(SYNTAX_ERROR)
        options[word] = argument
    if any(len(options.keys() & each) > 1 for each in _EXCLUSIVE):
        raise CommandError(SYNTAX_ERROR)
    return options


def _operands(
    options: _Options, parse: Callable[[bytes, str], _Number], kind: str, defaults: list[_Number]
) -> list[_Number]:
    """The increment, and the lower and the upper bound."""
    names = {b"byfloat" if b"byfloat" in options else b"byint": "Increment"}
    names |= {b"lbound": "LBOUND", b"ubound": "UBOUND"}
    found = [
        parse(options[option], f"ERR {name} is not {kind}") if option in options else default
        for (option, name), default in zip(names.items(), defaults, strict=True)
    ]
    if found[1] > found[2]:
        raise CommandError(_CROSSED_BOUNDS)
    return found


def _integer_adder(options: _Options) -> Callable[[bytes], _Outcome]:
    increment, low, high = _operands(
        options, integer, "an integer or out of range", [1, INT64_MIN, INT64_MAX]
    )

    def add_to(data: bytes) -> _Outcome:
        old = integer(data)
        new = min(max(old + increment, low), high)
        if new != old + increment and b"saturate" not in options:
            return _Outcome(None, [old, 0])
        if not INT64_MIN <= new - old <= INT64_MAX:
            raise CommandError(_INTEGER_OVERFLOW)
        return _Outcome(b"%d" % new, [new, new - old])

    return add_to


def _float_adder(options: _Options, resp: int) -> Callable[[bytes], _Outcome]:
    defaults: list[LongDouble] = [Fraction(1), -LARGEST, LARGEST]
    increment, low, high = _operands(options, long_double, "a valid float", defaults)
    if isinstance(increment, float):
        raise CommandError(_INFINITE_INCREMENT)

    def reply(*numbers: Fraction) -> Reply:
        return [Raw(b",%b\r\n" % text) if resp >= 3 else text for text in map(format_long_double, numbers)]

    def add_to(data: bytes) -> _Outcome:
        old = long_double(data)
        if isinstance(old, float):
            raise CommandError(_INFINITE_VALUE)
        total = rounded_sum(old, increment)
        new = min(max(total, low), high)
        if (new != total or isinstance(total, float)) and b"saturate" not in options:
            return _Outcome(None, reply(old, Fraction(0)))
        applied = add(new, -old)
        if applied is None or isinstance(new, float):
            raise CommandError(_FLOAT_OVERFLOW)
        return _Outcome(PlainText(format_long_double(new)), reply(new, applied))

    return add_to


@strings.command(
    "INCREX",
    arity=-2,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | UPDATE),
    since="8.8.0",
    syntax="key increment=[BYFLOAT float:double | BYINT integer:integer] [SATURATE] "
    "[LBOUND lowerbound:string] [UBOUND upperbound:string] expiration=[EX seconds | PX milliseconds | "
    "EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX]",
    summary="Adds to the number at a key within bounds, and sets its expiry time.",
)
def increx(call: Call, argv: list[bytes]) -> Reply:
    """INCREX key [BYFLOAT float | BYINT integer] [SATURATE] [LBOUND low] [UBOUND high]
    [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX]

    The new value, and the increment that was applied. A sum out of bounds changes nothing; with SATURATE it
    becomes the bound. ENX sets the expiry time only if the key has none.
    """
    key, db, options = argv[1], call.db, _parse_options(argv[2:])
    is_float = b"byfloat" in options
    add_to = _float_adder(options, call.resp) if is_float else _integer_adder(options)
    times = (deadline_ms(call, options[name], _TIMES[name], "increx") for name in options if name in _TIMES)
    when_ms = next(times, None)
    if b"enx" in options and when_ms is None:
        raise CommandError(_ENX_WITHOUT_TIME)
    value = db.write(key, String)
    data, reply = add_to(b"0" if value is None else bytes(value.data))
    if data is None:
        return reply
    if b"enx" in options and key in db.expires:
        when_ms = None
    if when_ms is not None and has_passed(call, when_ms):
        if value is not None:
            delete_overdue(call, key)
        call.keyspace.expired_keys += 1
        return reply
    if value is None:
        db.add(key, String(data))
    else:
        value.data = data
    db.changed(key, NOTIFY_STRING, b"incrbyfloat" if is_float else b"incrby")
    call.propagate(b"SET", key, bytes(data), *_change_time(call, key, when_ms, b"persist" in options))
    return reply


def _change_time(call: Call, key: bytes, when_ms: int | None, persists: bool) -> list[bytes]:
    """Set or remove the expiry time of `key`. Returns the options of a SET that does the same."""
    if when_ms is not None:
        call.db.set_expire(key, when_ms)
        call.db.notify(key, NOTIFY_GENERIC, b"expire")
        return [b"PXAT", b"%d" % when_ms]
    if not persists:
        return [b"KEEPTTL"]
    if call.db.remove_expire(key):
        call.db.notify(key, NOTIFY_GENERIC, b"persist")
    return []
