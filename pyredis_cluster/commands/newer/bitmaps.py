"""Changes to the commands for bitmaps."""

from __future__ import annotations

from pyredis_cluster.commands.bitmaps import ZERO_OR_ONE, counts_bits
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.errors import SYNTAX_ERROR
from pyredis_cluster.protocol.numbers import integer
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
        if len(argv) > 3:
            integer(argv[3])
        if len(argv) > 6:
            raise SYNTAX_ERROR
        if len(argv) == 6:
            counts_bits(argv[5])
        if len(argv) > 4:
            integer(argv[4])
        return handler(call, argv)

    return run


bitmaps.since("7.4.0", "BITCOUNT", wrap=_checked_bitcount)
bitmaps.since("7.4.0", "BITPOS", wrap=_checked_bitpos)
