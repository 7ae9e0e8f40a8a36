"""In Valkey 8.1 and later, a key that gets an expiry time in the past counts as expired, not as deleted."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.expire_options import GETEX_OPTIONS, deadline_ms, delete_overdue, parse_options
from pyredis_cluster.commands.expiry import set_expiry
from pyredis_cluster.commands.strings import getex
from pyredis_cluster.config.events import NOTIFY_EXPIRED
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.reply import Reply

expiry = Additions("generic")


def expire_overdue(call: Call, key: bytes) -> None:
    """Delete a key that was given a time in the past. Counts it for INFO, and publishes `expired`."""
    delete_overdue(call, key, NOTIFY_EXPIRED, b"expired")
    call.keyspace.expired_keys += 1


def _redeclare(command: str, *, unit_ms: int, is_relative: bool) -> None:
    @expiry.since("valkey-8.1.0", command)
    def run(call: Call, argv: list[bytes]) -> Reply:
        origin_ms = call.now_ms if is_relative else 0
        return set_expiry(call, argv, command, unit_ms=unit_ms, origin_ms=origin_ms, delete=expire_overdue)


_redeclare("expire", unit_ms=1000, is_relative=True)
_redeclare("pexpire", unit_ms=1, is_relative=True)
_redeclare("expireat", unit_ms=1000, is_relative=False)
_redeclare("pexpireat", unit_ms=1, is_relative=False)
expiry.since("valkey-8.1.0", "GETEX")(partial(getex, delete=expire_overdue))


@expiry.since("valkey-9.1.0", "GETEX")
def checked_getex(call: Call, argv: list[bytes]) -> Reply:
    """GETEX, which refuses an invalid time before it looks for the key."""
    flags, time = parse_options(argv, 2, GETEX_OPTIONS)
    if time is not None:
        deadline_ms(call, time, flags, "getex")
    return getex(call, argv, expire_overdue)
