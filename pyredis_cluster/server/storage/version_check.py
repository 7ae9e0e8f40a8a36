"""Refuses or logs RDB data whose version the real server would refuse."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.errors import WRONG_SIGNATURE, RdbError, RdbVersionError, unknown_version
from pyredis_cluster.persistence.rdb.reader import read_version
from pyredis_cluster.persistence.rdb.real_versions import WOULD_REFUSE, read_origin, readable_versions
from pyredis_cluster.version import has, title_of

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


def find_refusal(server: Server, head: bytes) -> RdbVersionError | None:
    """Return the real server's error for the version of the data that begins with `head`, or None."""
    digits = head[: opcodes.HEADER_BYTES].removeprefix(opcodes.MAGIC_REDIS).removeprefix(opcodes.MAGIC_VALKEY)
    if not digits.isdigit():
        return None  # The reader reports damaged data.
    number, writer = read_origin(head, int(digits))
    if number in readable_versions(server.config):
        return None
    own = server.config.version
    has_foreign_magic = number >= opcodes.VALKEY_VERSION and not has(own, "valkey-8.1.0")
    return RdbVersionError(
        WRONG_SIGNATURE if has_foreign_magic else unknown_version(number),
        0,
        line=f"{title_of(own)} cannot read the data of {writer} (RDB version {number}).",
    )


def refuses_before_flush(server: Server, data: bytes | memoryview) -> bool:
    """Check the header of RDB data while the old dataset still exists, as Valkey 9.1 does. Log a refusal."""
    head = bytes(data[: opcodes.ORIGIN_BYTES])
    if not has(server.config.version, "valkey-9.1.0") or len(head) < opcodes.HEADER_BYTES:
        return False
    try:
        if server.state.checks_rdb_version:
            check_version(server, head)
        read_version(head, server.state.keyspace.limits)
    except RdbError as error:
        server.loading.report(error)
        return True
    return False


def check_version(server: Server, head: bytes) -> None:
    """Raise the error of `find_refusal` if the server checks RDB versions. Otherwise, log a warning."""
    refusal = find_refusal(server, head)
    if refusal is None:
        return
    if server.state.checks_rdb_version:
        raise refusal
    server.log.warning(f"{WOULD_REFUSE}: {refusal.line}")
