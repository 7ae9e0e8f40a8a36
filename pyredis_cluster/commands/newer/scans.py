"""Changes to SCAN, HSCAN, SSCAN and ZSCAN."""

from __future__ import annotations

from pyredis_cluster.commands.hash_picks import hscan
from pyredis_cluster.commands.scan_options import INVALID_CURSOR, scan_options
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler, Wrap
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import Reply

scans = Additions("generic")

_ONLY_HSCAN_HAS_NOVALUES = CommandError("ERR NOVALUES option can only be used in HSCAN")


@scans.since(
    "7.4.0,valkey-8.0.0", "HSCAN", syntax="key cursor [MATCH pattern] [COUNT count] [NOVALUES@7.4.0]"
)
def hscan_with_novalues(call: Call, argv: list[bytes]) -> Reply:
    """HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]

    An array of the next cursor (0 at the end) and an array of fields with their values; with NOVALUES, of
    fields only. Raises WRONG_TYPE and errors for an invalid cursor. Invalid options raise errors only if the
    hash exists.
    """
    places = novalues_places(argv[3:])
    if not places:
        return hscan(call, argv)
    options = [word for place, word in enumerate(argv[3:]) if place not in places]
    cursor, pairs = hscan(call, [*argv[:3], *options])
    return [cursor, pairs[::2]]


def with_newer_arguments(cursor_at: int, *, has_novalues: bool = False) -> Wrap:
    """Accept the same arguments as SCAN, SSCAN, ZSCAN or HSCAN of Redis 7.4.

    The cursor, the argument at `cursor_at`, may begin with blanks, but must not be empty or negative.
    Unless the command has the option NOVALUES (`has_novalues`), that option has an error message of its own.
    """

    def wrap(handler: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            cursor = argv[cursor_at].lstrip(b" \t\n\v\f\r")
            number = integer_or_none(argv[cursor_at])
            if not cursor or (number is not None and number < 0):
                raise INVALID_CURSOR
            options = argv[cursor_at + 1 :]
            try:
                return handler(call, [*argv[:cursor_at], cursor, *options])
            except CommandError as error:
                if error is SYNTAX_ERROR and not has_novalues and (places := novalues_places(options)):
                    # An invalid option before NOVALUES is reported first.
                    scan_options(options[: places[0]], takes_type=cursor_at == 1)
                    raise _ONLY_HSCAN_HAS_NOVALUES from None
                raise

        return run

    return wrap


def novalues_places(options: list[bytes]) -> list[int]:
    """The indexes in `options` of each option NOVALUES. All other options are followed by an argument."""
    places = []
    at = 0
    while at < len(options):
        if options[at].lower() == b"novalues":
            places.append(at)
            at += 1
        else:
            at += 2
    return places


scans.since("7.4.0", "HSCAN", wrap=with_newer_arguments(2, has_novalues=True))
scans.since("7.4.0", "SCAN", wrap=with_newer_arguments(1))
scans.since("7.4.0", "SSCAN", wrap=with_newer_arguments(2))
scans.since("7.4.0", "ZSCAN", wrap=with_newer_arguments(2))
