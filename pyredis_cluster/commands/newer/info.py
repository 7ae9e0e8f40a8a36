"""The fields that Redis added to INFO after the default version. Only newer servers import this module."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, cast

from pyredis_cluster.commands.info import text_of, wanted_sections
from pyredis_cluster.commands.info_fields import Fields
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.pubsub import is_subscribed
from pyredis_cluster.protocol.reply import Reply, Verbatim
from pyredis_cluster.version import Version, version

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.keyspace.field_expiry import TimedDatabase

info = Additions("server")

_FIELDS_EXPIRE_SINCE = version("7.4")

Added = tuple[tuple[str, object], ...]
"""New fields of INFO: pairs of name and value."""


def _clients(server: ServerState) -> Added:
    sessions = server.sessions.values()
    return (
        ("pubsub_clients", sum(map(is_subscribed, sessions))),
        ("watching_clients", sum(1 for session in sessions if session.watched)),
    )


def _watched(server: ServerState) -> Added:
    return (("total_watched_keys", len(server.watches.sessions)),)


def _limits(server: ServerState) -> Added:
    statistics = server.statistics
    return (
        ("client_query_buffer_limit_disconnections", statistics.client_query_buffer_limit_disconnections),
        ("client_output_buffer_limit_disconnections", statistics.client_output_buffer_limit_disconnections),
    )


ADDED: Mapping[Version, Mapping[str, Callable[[ServerState], Added]]] = {
    version("7.4"): {
        "tracking_clients": _clients,
        "clients_in_timeout_table": _watched,
        "allocator_resident": lambda server: (("allocator_muzzy", 0),),
        "mem_allocator": lambda server: (("mem_overhead_db_hashtable_rehashing", 0),),
        "sync_partial_err": lambda server: (("expired_subkeys", server.keyspace.expired_fields),),
        "evicted_clients": lambda server: (("evicted_scripts", server.statistics.evicted_scripts),),
        "io_threaded_writes_processed": _limits,
    }
}
"""For each version, functions that return its new fields. The key is the older field that they follow."""


def with_newer_fields(server: ServerState, fields: Fields) -> Iterator[tuple[str, object]]:
    """Insert new fields into `fields`, which are those that a section of INFO has in the default version."""
    added = [fields_of for since, fields_of in ADDED.items() if since <= server.version]
    for field, value in fields:
        if field.startswith("db") and server.version >= _FIELDS_EXPIRE_SINCE:
            database = server.keyspace.databases[int(field[2:])]
            yield field, f"{value},subexpiry={cast('TimedDatabase', database).count_timed()}"
            continue
        yield field, value
        for fields_of in added:
            if field in fields_of:
                yield from fields_of[field](server)


@info.since("7.4.0,valkey-8.0.0", "INFO")
def info_(call: Call, argv: list[bytes]) -> Reply:
    """INFO with the fields of the emulated version."""
    server = call.server
    sections = [
        (title, with_newer_fields(server, describe(server, facts)))
        for title, describe, facts in wanted_sections(call, argv)
    ]
    return Verbatim(text_of(sections))
