"""Changes to the commands for bitmaps."""

from __future__ import annotations

from pyredis_cluster.commands.bitmaps import ZERO_OR_ONE, bitcount, bitop, counts_bits, store_combined
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import INT64_MAX, integer
from pyredis_cluster.protocol.reply import Reply

bitmaps = Additions("bitmap")


def _checked_bitcount(handler: Handler) -> Handler:
    """Wrap BITCOUNT: an invalid range is an error even if the key does not exist, as in Redis 7.4."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        if len(argv) not in (2, 4, 5):
            raise SYNTAX_ERROR
        for position in argv[2:4]:
            integer(position)
        if len(argv) == 5:
            counts_bits(argv[4])
        return handler(call, argv)

    return run


def _checked_bitpos(handler: Handler) -> Handler:
    """Wrap BITPOS: an invalid range is an error even if the key does not exist, as in Redis 7.4."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        if integer(argv[2]) not in (0, 1):
            raise ZERO_OR_ONE
        if len(argv) > 6:
            raise SYNTAX_ERROR
        if len(argv) > 3:
            integer(argv[3])
        if len(argv) == 6:
            counts_bits(argv[5])
        if len(argv) > 4:
            integer(argv[4])
        return handler(call, argv)

    return run


bitmaps.since("7.4.0", "BITCOUNT", wrap=_checked_bitcount)
bitmaps.since("7.4.0,valkey-8.0.0", "BITPOS", wrap=_checked_bitpos)


@bitmaps.since(
    "valkey-8.0.0",
    "BITCOUNT",
    syntax="key range=[start end-unit-block=[end [BYTE | BIT]@7.0.0]]",
    history="`end` made optional; when called without argument the command reports the last BYTE.",
)
def bitcount_with_optional_end(call: Call, argv: list[bytes]) -> Reply:
    """BITCOUNT key [start [end [BYTE | BIT]]]

    Without `end`, counts to the end of the string. An invalid range is an error even if there is no key.
    """
    if len(argv) > 5:
        raise SYNTAX_ERROR
    if len(argv) == 3:
        argv = [*argv, b"%d" % INT64_MAX]
    if len(argv) > 2:
        integer(argv[2])
        if len(argv) == 5:
            counts_bits(argv[4])
        integer(argv[3])
    return bitcount(call, argv)


@bitmaps.since(
    "8.2.0",
    "BITOP",
    syntax="operation=<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]",
)
def bitop_with_more_operations(call: Call, argv: list[bytes]) -> Reply:
    """BITOP <AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]

    The result has the bits that are set in the first source and in no other (DIFF), in another source but
    not the first (DIFF1), in the first and another (ANDOR), or in exactly one (ONE).
    """
    operation = argv[1].lower()
    if operation not in (b"diff", b"diff1", b"andor", b"one"):
        return bitop(call, argv)
    if len(argv) < 5 and operation != b"one":
        raise CommandError(b"ERR BITOP %s must be called with at least two source keys." % operation.upper())
    return store_combined(call, operation, argv)
