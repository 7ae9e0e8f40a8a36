"""Collects the commands of all groups in one table. A name that is declared twice makes the import fail.

Commands that are newer than the default version are in the package `newer`, which is only
imported for a server that has them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache
from types import MappingProxyType

from pyredis_cluster.commands import (
    acknowledgements,
    acl,
    append_only,
    bitfields,
    bitmaps,
    client_control,
    client_tracking,
    clients,
    cluster,
    cluster_changes,
    cluster_views,
    command,
    config,
    connection,
    debug,
    dump,
    expiry,
    functions,
    generic,
    geo,
    geo_search,
    hash_picks,
    hashes,
    hyperloglog,
    info,
    keys,
    latency,
    list_elements,
    list_moves,
    lists,
    memory,
    migrate,
    module,
    object,
    persistence,
    pubsub,
    replication,
    replication_roles,
    scripting,
    server,
    set_algebra,
    set_picks,
    sets,
    slowlog,
    sort,
    sorted_set_algebra,
    sorted_set_pops,
    sorted_set_ranges,
    sorted_set_spans,
    sorted_sets,
    stream_claims,
    stream_groups,
    stream_info,
    stream_reads,
    streams,
    string_bulk,
    string_counters,
    string_lcs,
    string_ranges,
    strings,
    transactions,
)
from pyredis_cluster.execution.command import Command, Group
from pyredis_cluster.version import DEFAULT, Version

GROUPS: tuple[Group, ...] = (
    acknowledgements.acknowledgements,
    acl.acl,
    bitmaps.bitmaps,
    clients.clients,
    cluster.cluster,
    command.command,
    config.config,
    connection.connection,
    debug.debug,
    dump.internal,
    generic.generic,
    geo.geo,
    hashes.hashes,
    hyperloglog.hyperloglogs,
    info.info,
    latency.latency,
    lists.lists,
    memory.memory,
    module.module,
    pubsub.pubsub,
    scripting.scripting,
    server.server,
    sets.sets,
    slowlog.slowlog,
    sort.sort,
    sorted_sets.sorted_sets,
    streams.streams,
    strings.strings,
    transactions.transactions,
)

EXTENSIONS = (
    append_only,
    bitfields,
    client_control,
    client_tracking,
    cluster_changes,
    cluster_views,
    expiry,
    functions,
    geo_search,
    hash_picks,
    keys,
    list_elements,
    list_moves,
    migrate,
    object,
    persistence,
    replication,
    replication_roles,
    set_algebra,
    set_picks,
    sorted_set_algebra,
    sorted_set_pops,
    sorted_set_ranges,
    sorted_set_spans,
    stream_claims,
    stream_groups,
    stream_info,
    stream_reads,
    string_bulk,
    string_counters,
    string_lcs,
    string_ranges,
)
"""Modules that add commands to a group of another module. They only need to be imported."""


def _join(tables: Iterable[Mapping[bytes, Command]]) -> Mapping[bytes, Command]:
    commands: dict[bytes, Command] = {}
    for table in tables:
        for name, each in table.items():
            if name in commands:
                raise ValueError(f"{each.name} is declared in two groups")
            commands[name] = each
    return MappingProxyType(commands)


COMMANDS = _join(group.commands for group in GROUPS)
"""The commands of the default version."""


@cache
def commands_for(of: Version) -> Mapping[bytes, Command]:
    """All commands of the default version, plus the additions and changes of version `of` if it is newer.

    The differences of older versions are not applied here; `commands_as_of` does that.
    """
    if of <= DEFAULT:
        return COMMANDS
    from pyredis_cluster.commands.newer import newer_commands

    return newer_commands(COMMANDS, of)
