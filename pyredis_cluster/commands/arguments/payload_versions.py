"""The RDB versions of the payloads that DUMP, RESTORE, MIGRATE and FUNCTION exchange with clients."""

from __future__ import annotations

from collections.abc import Container
from typing import TYPE_CHECKING

from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.dump import (
    accepted_versions,
    has_newer_stream_form,
    payload_version,
    with_version,
)
from pyredis_cluster.persistence.rdb.real_versions import WOULD_REFUSE, readable_versions, written_version
from pyredis_cluster.version import title_of

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call
    from pyredis_cluster.execution.server_state import ServerState


def as_sent(server: ServerState, payload: bytes) -> bytes:
    """Give a payload the real server's RDB version, if the server checks RDB versions. O(n)."""
    if not server.checks_rdb_version:
        return payload
    needed = payload_version(payload)
    if needed > opcodes.RDB_VERSION and needed not in readable_versions(server.config):
        return payload  # The value was loaded from another product, and has no form in this one.
    return with_version(payload, written_version(server.version))


def restorable_versions(call: Call, payload: bytes) -> Container[int]:
    """The RDB versions with which this request may restore `payload`."""
    server, session = call.server, call.session
    if not server.checks_rdb_version:
        return accepted_versions(server.config, is_replayed=session.obeys)
    is_from_file = session.obeys and not session.is_primary_link
    if is_from_file and server.version < (7, 2) and has_newer_stream_form(payload):
        # This server may have written the payload itself, before any node had changed its version.
        return range(opcodes.RDB_VERSION + 1)
    return readable_versions(server.config)


def warn_if_too_new(server: ServerState, payload: bytes) -> None:
    """Log that the real server would refuse a payload that was accepted, once for each RDB version."""
    number = payload_version(payload)
    if number in server.restored_rdb_versions:
        return
    server.restored_rdb_versions.add(number)
    if number not in readable_versions(server.config):
        server.host.log.warning(
            f"{WOULD_REFUSE}: {title_of(server.version)} cannot restore a payload of RDB version {number}."
        )
