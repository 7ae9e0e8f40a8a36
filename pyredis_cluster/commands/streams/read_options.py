"""Parses the arguments of XREAD and XREADGROUP."""

from __future__ import annotations

from dataclasses import dataclass

from pyredis_cluster.commands.arguments.timeouts import parse_milliseconds
from pyredis_cluster.commands.streams.read_caps import Caps
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, c_string
from pyredis_cluster.protocol.numbers import integer

_BAD_IDLE_TIME = "ERR min-idle-time is not an integer or out of range"
_NEGATIVE_IDLE_TIME = "ERR min-idle-time must be a positive integer"
_COUNT_ABOVE_CAP = "ERR MAXCOUNT must be greater than or equal to COUNT"
_NO_GROUP_OPTION = "ERR Missing GROUP option for XREADGROUP"

_ARGUMENT_COUNTS = {
    b"noack": 0,
    b"count": 1,
    b"block": 1,
    b"claim": 1,
    b"maxcount": 1,
    b"maxsize": 1,
    b"group": 2,
}
_LATEST_MS = 1 << 50
"""A far-future Unix time that stands in for "now" when checking that now + timeout fits into 64 bits."""


@dataclass(slots=True)
class ReadOptions:
    """The parsed arguments of XREAD or XREADGROUP.

    `[GROUP group consumer] [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]`
    """

    keys: list[bytes]
    ids: list[bytes]
    group: bytes = b""
    consumer: bytes = b""
    count: int = 0
    """The most entries to return for each key; 0 means all."""
    timeout_ms: int | None = None
    is_acknowledged: bool = False
    """Whether entries count as acknowledged when they are delivered (NOACK)."""
    min_idle_ms: int | None = None
    """The argument of CLAIM, if it is given."""
    caps: Caps | None = None
    """MAXCOUNT and MAXSIZE, if one of them is given."""


def read_options(
    argv: list[bytes], *, is_group: bool, is_script: bool, has_claim: bool, has_caps: bool
) -> ReadOptions:
    """Parse a request of XREAD, or of XREADGROUP if `is_group` is set. The ids stay unparsed.

    Raises an error for invalid arguments, and for BLOCK if a script sends the request. `has_claim` says
    whether the option CLAIM exists, and `has_caps` whether MAXCOUNT and MAXSIZE do.
    """
    options = ReadOptions([], [])
    has_group = False
    last = len(argv) - 1
    at = 1
    while at <= last:
        option = argv[at].lower()
        if option == b"streams" and at < last:
            count = last - at
            if count % 2:
                name, symbol = ("xreadgroup", ">") if is_group else ("xread", "$")
                raise CommandError(
                    f"ERR Unbalanced '{name}' list of streams: for each stream key an ID or '{symbol}' "
                    f"must be "
                    "specified."
                )
            options.keys = argv[at + 1 : at + 1 + count // 2]
            options.ids = argv[at + 1 + count // 2 :]
            break
        if option == b"count" and at < last:
            options.count = max(integer(argv[at + 1]), 0)
            at += 2
        elif option == b"block" and at < last:
            if is_script:
                raise CommandError(
                    b"ERR %b command is not allowed with BLOCK option from scripts" % c_string(argv[0])
                )
            options.timeout_ms = parse_milliseconds(argv[at + 1], _LATEST_MS)
            at += 2
        elif option == b"group" and at + 1 < last:
            if not is_group:
                raise _not_in_xread("GROUP")
            options.group, options.consumer = argv[at + 1], argv[at + 2]
            has_group = True
            at += 3
        elif option == b"noack":
            if not is_group:
                raise _not_in_xread("NOACK")
            options.is_acknowledged = True
            at += 1
        elif option == b"claim" and at < last and has_claim:
            options.min_idle_ms = _min_idle_ms(argv[at + 1], is_group=is_group)
            at += 2
        elif option in (b"maxcount", b"maxsize") and at < last and has_caps:
            _set_cap(options, option, integer(argv[at + 1]))
            at += 2
        else:
            raise CommandError(SYNTAX_ERROR)
    if not options.keys:
        raise CommandError(SYNTAX_ERROR)
    if is_group and not has_group:
        raise CommandError(_NO_GROUP_OPTION)
    if options.caps is not None and options.count > options.caps.max_count:
        raise CommandError(_COUNT_ABOVE_CAP)
    return options


def _set_cap(options: ReadOptions, option: bytes, value: int) -> None:
    if value <= 0:
        raise CommandError(b"ERR %b must be a positive integer" % option.upper())
    options.caps = options.caps or Caps()
    if option == b"maxcount":
        options.caps.max_count = value
    else:
        options.caps.max_bytes = value


def key_positions(argv: list[bytes]) -> list[int]:
    """The indexes of the keys in `argv`, even if a group or consumer is named STREAMS."""
    at = 1
    while at < len(argv) and argv[at].lower() in _ARGUMENT_COUNTS:
        at += 1 + _ARGUMENT_COUNTS[argv[at].lower()]
    key_count, rest = divmod(len(argv) - at - 1, 2)
    if key_count <= 0 or rest or argv[at].lower() != b"streams":
        return []
    return list(range(at + 1, at + 1 + key_count))


def _min_idle_ms(text: bytes, *, is_group: bool) -> int:
    if not is_group:
        raise _not_in_xread("CLAIM")
    min_idle_ms = integer(text, _BAD_IDLE_TIME)
    if min_idle_ms < 0:
        raise CommandError(_NEGATIVE_IDLE_TIME)
    return min_idle_ms


def _not_in_xread(option: str) -> CommandError:
    return CommandError(f"ERR The {option} option is only supported by XREADGROUP. You called XREAD instead.")
