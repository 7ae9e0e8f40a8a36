"""Changes to SCAN, HSCAN, SSCAN and ZSCAN: stricter arguments, NOVALUES and NOSCORES."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from pyredis_cluster.commands.scan_options import INVALID_CURSOR, scan_cursor, scan_options
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import Reply

scans = Additions("generic")

_BOTH = "7.4.0,valkey-8.0.0"
_VALKEY = "valkey-8.0.0"
_SYNTAX = "key cursor [MATCH pattern] [COUNT count]"
_TYPES = frozenset((b"string", b"list", b"set", b"zset", b"hash", b"stream"))
_FLAGS = {b"novalues": b"HSCAN", b"noscores": b"ZSCAN"}
"""Maps each scan option that takes no argument to the command that accepts it."""


def check_key_option(name: bytes, argument: bytes | None = None) -> None:
    """Validate one SCAN option, such as COUNT, and its argument. Raises CommandError with Valkey's text."""
    flag = name.lower()
    if flag in _FLAGS:
        raise _misplaced(flag)
    scan_options([name] if argument is None else [name, argument], takes_type=True)
    if flag == b"type" and argument is not None and argument.lower() not in _TYPES:
        raise CommandError(b"ERR unknown type name '%s'" % argument)


def _misplaced(flag: bytes) -> CommandError:
    return CommandError(b"ERR %s option can only be used in %s" % (flag.upper(), _FLAGS[flag]))


def _places(name: bytes, argv: list[bytes], cursor_at: int) -> Iterator[int]:
    """Yield each index at which a scan request has the option `name`, after the cursor at `cursor_at`.

    Values of options, such as the pattern after MATCH, are skipped even if they equal `name`.
    """
    at = cursor_at + 1
    while at < len(argv):
        word = argv[at].lower()
        if word == name:
            yield at
        at += 1 if word in _FLAGS else 2


def _with_strict_cursor(handler: Handler, cursor_at: int = 2) -> Handler:
    """Wrap a scan: its cursor may begin with blanks, but must not be empty or negative."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        cursor = argv[cursor_at].lstrip()
        number = integer_or_none(argv[cursor_at])
        if not cursor or (number is not None and number < 0):
            raise INVALID_CURSOR
        return handler(call, [*argv[:cursor_at], cursor, *argv[cursor_at + 1 :]])

    return run


def _with_flag(handler: Handler, flag: bytes) -> Handler:
    """Wrap HSCAN or ZSCAN to accept `flag` (NOVALUES or NOSCORES), which omits the values or scores."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        places = set(_places(flag, argv, 2))
        cursor, pairs = handler(call, [word for at, word in enumerate(argv) if at not in places])
        return [cursor, pairs[::2] if places else pairs]

    return run


def _refusing(handler: Handler, flag: bytes, cursor_at: int = 2) -> Handler:
    """Wrap a scan command to refuse the option `flag`, with an error naming the command that accepts it."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        try:
            return handler(call, argv)
        except CommandError as error:
            if error is SYNTAX_ERROR and (at := next(_places(flag, argv, cursor_at), None)):
                # Parse the options before `flag` first, so that an error in them takes precedence.
                scan_options(argv[cursor_at + 1 : at], takes_type=cursor_at == 1)
                raise _misplaced(flag) from None
            raise

    return run


def _with_known_types(handler: Handler) -> Handler:
    """Wrap SCAN: an unknown TYPE is an error, unless an argument before it is invalid."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        for at in _places(b"type", argv[:-1], 1):
            if argv[at + 1].lower() not in _TYPES:
                scan_cursor(argv[1])
                scan_options(argv[2:at], takes_type=True)
                check_key_option(argv[at], argv[at + 1])
        return handler(call, argv)

    return run


# The order matters: wrappers declared later run first, and may change the request for earlier ones.
scans.since(_VALKEY, "SCAN", wrap=_with_known_types)
scans.since(_BOTH, "SCAN", wrap=partial(_refusing, flag=b"novalues", cursor_at=1))
scans.since(_VALKEY, "SCAN", wrap=partial(_refusing, flag=b"noscores", cursor_at=1))
scans.since(_BOTH, "SCAN", wrap=partial(_with_strict_cursor, cursor_at=1))
scans.since(_BOTH, "SSCAN", "ZSCAN", wrap=partial(_refusing, flag=b"novalues"))
scans.since(_VALKEY, "SSCAN", "HSCAN", wrap=partial(_refusing, flag=b"noscores"))
scans.since(_BOTH, "SSCAN", "HSCAN", "ZSCAN", wrap=_with_strict_cursor)
scans.since(_BOTH, "HSCAN", wrap=partial(_with_flag, flag=b"novalues"), syntax=f"{_SYNTAX} [NOVALUES]")
scans.since(
    _VALKEY,
    "ZSCAN",
    wrap=partial(_with_flag, flag=b"noscores"),
    syntax=f"{_SYNTAX} [NOSCORES]",
    history="Added noscores option.",
)
