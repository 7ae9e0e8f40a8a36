"""INCREX: adds to a number within bounds, and sets its expiry time."""

from __future__ import annotations

from fractions import Fraction
from functools import lru_cache

from pyredis_cluster.commands.arguments.expiry import (
    EX,
    EXAT,
    PX,
    PXAT,
    deadline_ms,
    delete_overdue,
    expire_overdue,
)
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

_Options = dict[bytes, bytes]
_Outcome = tuple[bytes | None, Reply]
"""The value to store, or None if the key stays as it is, and the reply."""

_TIMES = {b"ex": EX, b"px": PX, b"exat": EXAT, b"pxat": PXAT}
_WITH_ARGUMENT = frozenset((b"byint", b"byfloat", b"lbound", b"ubound", *_TIMES))
_SCALES = {b"byint", b"byfloat"}
_OPTIONS = {
    **dict.fromkeys(_SCALES, _SCALES),
    **{name: {name} for name in (b"lbound", b"ubound", b"saturate")},
    **{name: {b"persist", *_TIMES} for name in _TIMES},
    b"persist": {b"persist", b"enx", *_TIMES},
    b"enx": {b"persist", b"enx"},
}
"""For each option, the options that must not precede it."""
_CONDITIONS = {b"nx", b"xx"}
_OPTIONS_OF_VALKEY = _OPTIONS | dict.fromkeys(_CONDITIONS, _CONDITIONS)

_ENX_WITHOUT_TIME = "ERR ENX flag requires an expiration"
_CROSSED_BOUNDS = "ERR LBOUND can't be greater than UBOUND"
_INFINITE_INCREMENT = "ERR BYFLOAT increment cannot be Infinity"
_INFINITE_VALUE = "ERR value cannot be Infinity"
_INTEGER_OVERFLOW = "ERR applied increment would overflow"
_FLOAT_OVERFLOW = "ERR applied increment would be Infinity"


class _IntegerStep:
    """An increment and its bounds, in 64-bit integers. Raises CommandError for invalid options."""

    __slots__ = ("_high", "_increment", "_low", "_saturates")
    event = b"incrby"

    def __init__(self, options: _Options) -> None:
        self._increment, self._low, self._high = 1, INT64_MIN, INT64_MAX
        self._saturates = b"saturate" in options
        if b"byint" in options:
            self._increment = integer(options[b"byint"], "ERR Increment is not an integer or out of range")
        if b"lbound" in options:
            self._low = integer(options[b"lbound"], "ERR LBOUND is not an integer or out of range")
        if b"ubound" in options:
            self._high = integer(options[b"ubound"], "ERR UBOUND is not an integer or out of range")
        if self._low > self._high:
            raise CommandError(_CROSSED_BOUNDS)

    def add_to(self, data: bytes, *, is_allowed: bool) -> _Outcome:
        old = integer(data)
        new = old + self._increment
        is_within = self._low <= new <= self._high
        if not is_allowed or not (is_within or self._saturates):
            return None, [old, 0]
        if not is_within:
            new = min(max(new, self._low), self._high)
            if not INT64_MIN <= new - old <= INT64_MAX:
                raise CommandError(_INTEGER_OVERFLOW)
        return b"%d" % new, [new, new - old]


class _FloatStep:
    """An increment and its bounds, in long doubles. Raises CommandError for invalid options."""

    __slots__ = ("_high", "_increment", "_low", "_resp", "_saturates")
    event = b"incrbyfloat"

    def __init__(self, options: _Options, resp: int) -> None:
        increment = long_double(options[b"byfloat"], "ERR Increment is not a valid float")
        if isinstance(increment, float):
            raise CommandError(_INFINITE_INCREMENT)
        self._increment = increment
        self._low: LongDouble = -LARGEST
        self._high: LongDouble = LARGEST
        self._saturates = b"saturate" in options
        self._resp = resp
        if b"lbound" in options:
            self._low = long_double(options[b"lbound"], "ERR LBOUND is not a valid float")
        if b"ubound" in options:
            self._high = long_double(options[b"ubound"], "ERR UBOUND is not a valid float")
        if self._low > self._high:
            raise CommandError(_CROSSED_BOUNDS)

    def add_to(self, data: bytes, *, is_allowed: bool) -> _Outcome:
        old = long_double(data)
        if isinstance(old, float):
            raise CommandError(_INFINITE_VALUE)
        total = rounded_sum(old, self._increment)
        new = min(max(total, self._low), self._high)
        is_within = new == total and not isinstance(total, float)
        if not is_allowed or not (is_within or self._saturates):
            return None, self._reply(old, Fraction(0))
        applied = add(new, -old)
        if applied is None or isinstance(new, float):
            raise CommandError(_FLOAT_OVERFLOW)
        return PlainText(format_long_double(new)), self._reply(new, applied)

    def _reply(self, *numbers: Fraction) -> Reply:
        texts = map(format_long_double, numbers)
        return [Raw(b",%b\r\n" % text) if self._resp >= 3 else text for text in texts]


_Step = _IntegerStep | _FloatStep


@lru_cache(maxsize=256)
def _parse_options(
    words: tuple[bytes, ...], resp: int, is_valkey: bool
) -> tuple[_Options, _Step, bytes | None]:
    """The options with their arguments, the step, and the name of the option with the expiry time.

    The results are cached, because a rate limiter sends the same options with each request.
    """
    known = _OPTIONS_OF_VALKEY if is_valkey else _OPTIONS
    options: _Options = {}
    unit = None
    rest = iter(words)
    for word in rest:
        name = word.lower()
        argument = next(rest, None) if name in _WITH_ARGUMENT else b""
        if argument is None or name not in known or not known[name].isdisjoint(options):
            raise CommandError(SYNTAX_ERROR)
        options[name] = argument
        if name in _TIMES:
            unit = name
    step = _FloatStep(options, resp) if b"byfloat" in options else _IntegerStep(options)
    if unit is not None:
        integer(options[unit])  # So the cache keeps no argument of any length.
    elif b"enx" in options:
        raise CommandError(_ENX_WITHOUT_TIME)
    return options, step, unit


@strings.command(
    "INCREX",
    arity=-2,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | UPDATE),
    since="8.8.0,valkey-9.2.0",
    syntax="key increment=[BYFLOAT float:double | BYINT integer:integer] [SATURATE] "
    "[LBOUND lowerbound:string] [UBOUND upperbound:string] expiration=[EX seconds | PX milliseconds | "
    "EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX]",
    summary="Adds to the number at a key within bounds, and sets its expiry time.",
)
def increx(call: Call, argv: list[bytes], is_valkey: bool = False) -> Reply:
    """INCREX key [BYFLOAT float | BYINT integer] [SATURATE] [LBOUND low] [UBOUND high]
    [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX], and in Valkey [NX | XX]

    The new value, and the increment that was applied. A sum out of bounds changes nothing; with SATURATE it
    becomes the bound. ENX sets the expiry time only if the key has none.
    """
    key, db = argv[1], call.db
    options, step, unit = _parse_options(tuple(argv[2:]), call.resp, is_valkey)
    when_ms = None if unit is None else deadline_ms(call, options[unit], _TIMES[unit], "increx")
    value = db.write(key, String)
    if value is None:
        data, reply = step.add_to(b"0", is_allowed=b"xx" not in options)
    else:
        data, reply = step.add_to(bytes(value.data), is_allowed=b"nx" not in options)
    if data is None:
        return reply
    if b"enx" in options and key in db.expires:
        when_ms = None
    if when_ms is not None and has_passed(call, when_ms):
        _drop_overdue(call, key, exists=value is not None, is_valkey=is_valkey)
        return reply
    if value is None:
        db.add(key, String(data))
    else:
        value.data = data
    db.changed(key, NOTIFY_STRING, step.event)
    time_options = _change_time(call, key, when_ms, b"persist" in options)
    if call.keyspace.propagate is not None:
        call.propagate(b"SET", key, bytes(data), *time_options)
    return reply


@strings.since(
    "valkey-9.2.0",
    "INCREX",
    syntax="key [NX | XX] expiration=[EX ex:integer | PX px:integer | EXAT unix-time-seconds | "
    "PXAT unix-time-milliseconds | PERSIST] [ENX] increment=[BYINT integer:integer | BYFLOAT float:double] "
    "[LBOUND lowerbound:string] [UBOUND upperbound:string] [SATURATE]",
)
def increx_of_valkey(call: Call, argv: list[bytes]) -> Reply:
    """INCREX with NX and XX, which leave the key unchanged if it exists or is missing."""
    return increx(call, argv, is_valkey=True)


def _drop_overdue(call: Call, key: bytes, *, exists: bool, is_valkey: bool) -> None:
    """Valkey lets an existing key expire. Redis deletes it, and counts even a missing one as expired."""
    if not is_valkey:
        call.keyspace.expired_keys += 1
    if exists:
        (expire_overdue if is_valkey else delete_overdue)(call, key)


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
