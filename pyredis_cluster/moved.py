"""Old import paths: whatever a released version offered can still be imported from where it was then.

Python asks `MovedModules` only for modules that it has not found otherwise. A module or package that still
exists, but has lost names, calls `keep_old_names(globals())`.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

_PACKAGE = "pyredis_cluster."

MOVED: dict[str, str] = {
    "admin.resharding": "admin.slot_plans",
    "admin.single": "admin.float32",
    "cli.cluster": "cli.cluster_subcommands",
    "cli.cluster_admin": "cli.cluster_subcommands",
    "cli.cluster_command": "cli.cluster_runner",
    "cli.free_ports": "cli.up.free_ports",
    "cli.pauses": "cli.garbage_collection",
    "cli.up": "cli.up.run",
    "cli.up_data": "cli.up.data",
    "cli.up_group": "cli.up.sentinels",
    "cli.up_launch": "cli.up.launch",
    "cli.up_local": "cli.up.local cli.up.logs",
    "cli.up_login": "cli.up.login",
    "cli.up_member": "cli.up.member",
    "cli.up_node": "cli.up.node",
    "cli.up_options": "cli.up.options",
    "cli.up_processes": "cli.up.processes",
    "cli.up_report": "cli.up.report",
    "cli.up_shape": "cli.up.shape",
    "cluster.audience": "cluster.advertised_addresses ANYONE=AS_ANNOUNCED Audience=AdvertisedAddresses "
    "audience_of=advertised_addresses_via",
    "cluster.founding": "cluster.initial_config Founder=NewNode found=initial_nodes_confs",
    "cluster.newer.extensions": "cluster.extensions",
    "cluster.newer.rules": "cluster.version_rules NewerRules=VersionRules",
    "cluster.newer.shards": "cluster.shards",
    "commands.acknowledgements": "commands.replication.acknowledgements",
    "commands.acl": "commands.acl.subcommands",
    "commands.append_only": "commands.persistence",
    "commands.bitfields": "commands.bitmaps.bitfields",
    "commands.bitmaps": "commands.bitmaps.bits",
    "commands.client_control": "commands.clients.control",
    "commands.client_tracking": "commands.clients.tracking",
    "commands.clients": "commands.clients.client commands.clients.help",
    "commands.cluster": "commands.cluster.container commands.cluster.help",
    "commands.cluster_changes": "commands.cluster.changes parse_slot=slot_number",
    "commands.cluster_views": "commands.cluster.views",
    "commands.command": "commands.server.command",
    "commands.config": "commands.server.config",
    "commands.connection": "commands.clients.connection",
    "commands.database_index": "commands.arguments.databases",
    "commands.debug": "commands.debug.command",
    "commands.debug_internals": "commands.debug.internals",
    "commands.debug_values": "commands.debug.values",
    "commands.dump": "commands.keys.dump",
    "commands.entry_ranges": "commands.sorted_sets.range_arguments",
    "commands.expire_options": "commands.arguments.expiry",
    "commands.expiry": "commands.keys.expiry",
    "commands.fault": "commands.fault.replies",
    "commands.fault_help": "commands.fault.help",
    "commands.fault_nodes": "commands.fault.nodes",
    "commands.fault_notify": "commands.fault.notify",
    "commands.functions": "commands.scripting.functions",
    "commands.generic": "commands.keys.generic",
    "commands.geo": "commands.geo.members",
    "commands.geo_query": "commands.geo.query",
    "commands.geo_search": "commands.geo.search",
    "commands.hash_picks": "commands.hashes.picks",
    "commands.hashes": "commands.hashes.fields",
    "commands.indices": "commands.arguments.indices",
    "commands.info": "commands.info.command",
    "commands.info_fields": "commands.info.fields",
    "commands.info_memory": "commands.info.memory",
    "commands.info_sections": "commands.info.sections",
    "commands.info_statistics": "commands.info.statistics",
    "commands.keys": "commands.keys.listing",
    "commands.latency": "commands.server.latency",
    "commands.list_elements": "commands.lists.elements",
    "commands.list_moves": "commands.lists.moves",
    "commands.lists": "commands.lists.ends commands.lists.elements",
    "commands.lolwut": "commands.server.pictures",
    "commands.lookup": "commands.config_checks",
    "commands.maintenance": "commands.clients.maintenance",
    "commands.memory": "commands.server.memory",
    "commands.migrate": "commands.keys.migrate",
    "commands.module": "commands.server.module",
    "commands.newer": "commands.registry",
    "commands.newer.bitmaps": "commands.bitmaps.bits",
    "commands.newer.clients": "commands.clients.control client_kill=client_kill_by_age",
    "commands.newer.cluster": "commands.cluster.container commands.cluster.help newer_node=extended_node",
    "commands.newer.cluster.changes": "commands.cluster.valkey_changes",
    "commands.newer.cluster.compatibility": "commands.cluster.compatibility",
    "commands.newer.cluster.databases": "commands.clients.connection select=select_in_any_mode",
    "commands.newer.cluster.debug": "commands.debug.additions",
    "commands.newer.cluster.scan": "commands.cluster.scan",
    "commands.newer.cluster.setslot": "commands.cluster.replicated_setslot",
    "commands.newer.cluster.shutdown": "commands.server.general",
    "commands.newer.cluster.slot_stats": "commands.cluster.slot_stats",
    "commands.newer.cluster.views": "commands.cluster.views keyslot=keyslot_in_any_mode",
    "commands.newer.debug": "commands.debug.additions",
    "commands.newer.declarations": "execution.declarations.group execution.declarations.command",
    "commands.newer.flush": "commands.server.databases commands.server.general",
    "commands.newer.geo": "commands.geo.polygons commands.geo.members",
    "commands.newer.hash_fields.arguments": "commands.hashes.expiry_arguments",
    "commands.newer.hash_fields.changes": "commands.hashes.expiry_changes",
    "commands.newer.hash_fields.counters": "commands.hashes.expiring_counters",
    "commands.newer.hash_fields.expiry": "commands.hashes.expiry",
    "commands.newer.hash_fields.valkey": "commands.hashes.valkey_expiry",
    "commands.newer.hash_fields.values": "commands.hashes.expiring_values",
    "commands.newer.hot_keys": "commands.server.hot_keys",
    "commands.newer.info.additions": "commands.info.additions",
    "commands.newer.info.command": "commands.info.command info_=info_with_additions",
    "commands.newer.info.key_sizes": "commands.info.key_sizes",
    "commands.newer.info.redis": "commands.info.redis",
    "commands.newer.info.shared": "commands.info.shared",
    "commands.newer.internal_clients": "commands.clients.connection",
    "commands.newer.latency": "commands.server.latency",
    "commands.newer.lists": "commands.lists.elements",
    "commands.newer.memory": "commands.server.memory",
    "commands.newer.migration.redis": "commands.cluster.migration.redis",
    "commands.newer.migration.shared": "commands.cluster.migration.shared",
    "commands.newer.migration.valkey": "commands.cluster.migration.valkey",
    "commands.newer.objects": "commands.keys.object",
    "commands.newer.past_times": "commands.strings.values commands.arguments.expiry commands.keys.expiry",
    "commands.newer.replication": "commands.replication.link",
    "commands.newer.scans": "commands.arguments.scans",
    "commands.newer.sentinel": "commands.sentinel.table",
    "commands.newer.sort": "commands.keys.sort",
    "commands.newer.streams.claiming": "commands.streams.claiming_reads",
    "commands.newer.streams.counters": "commands.streams.read_counters",
    "commands.newer.streams.deletion": "commands.streams.deletion",
    "commands.newer.streams.idempotency": "commands.streams.idempotency",
    "commands.newer.streams.reads": "commands.streams.read_rules",
    "commands.newer.streams.references": "commands.streams.references",
    "commands.newer.streams.trimming": "commands.streams.trimming",
    "commands.newer.strict_scores": "commands.arguments.strict_numbers",
    "commands.newer.string_bulk": "commands.strings.bulk",
    "commands.newer.string_comparisons": "commands.strings.comparisons",
    "commands.newer.valkey.client_control": "commands.clients.valkey_control",
    "commands.newer.valkey.client_filters": "commands.clients.filters",
    "commands.newer.valkey.commandlog": "commands.server.commandlog",
    "commands.newer.valkey.connection": "commands.cluster.container commands.clients.client "
    "commands.clients.help commands.clients.connection readonly=readonly_anywhere",
    "commands.newer.valkey.declarations": "execution.declarations.group execution.declarations.command",
    "commands.newer.valkey.help": "commands.clients.help",
    "commands.newer.valkey.info": "commands.info.valkey",
    "commands.newer.valkey.objects": "commands.keys.object",
    "commands.newer.valkey.scripting": "commands.scripting.scripts commands.scripting.lua_module",
    "commands.newer.valkey.server": "commands.persistence commands.server.latency "
    "execution.declarations.wrappers latency_latest=latency_latest_with_totals",
    "commands.newer.valkey.strict_numbers": "commands.arguments.strict_numbers",
    "commands.newer.vector_sets.arguments": "modules.vector_sets.arguments",
    "commands.newer.vector_sets.module": "modules.vector_sets.declaring commands.server.module",
    "commands.newer.vector_sets.reads": "modules.vector_sets.reads",
    "commands.newer.vector_sets.search": "modules.vector_sets.search",
    "commands.newer.vector_sets.writes": "modules.vector_sets.writes",
    "commands.newer.write_options": "commands.arguments.write_options",
    "commands.numkeys": "commands.arguments.numkeys",
    "commands.object": "commands.keys.object",
    "commands.picks": "commands.arguments.picks",
    "commands.replication": "commands.replication.link",
    "commands.replication_roles": "commands.replication.roles",
    "commands.scan_options": "commands.arguments.scans",
    "commands.scripting": "commands.scripting.scripts",
    "commands.sentinel": "commands.sentinel.container",
    "commands.sentinel_changes": "commands.sentinel.changes",
    "commands.sentinel_table": "commands.sentinel.table",
    "commands.sentinel_valkey": "commands.sentinel.valkey",
    "commands.sentinel_views": "commands.sentinel.views",
    "commands.server": "commands.server.databases commands.server.general",
    "commands.set_algebra": "commands.sets.algebra",
    "commands.set_picks": "commands.sets.picks",
    "commands.sets": "commands.sets.members",
    "commands.slowlog": "commands.server.slowlog",
    "commands.sort": "commands.keys.sort",
    "commands.sort_pattern": "commands.keys.sort_pattern",
    "commands.sorted_set_algebra": "commands.sorted_sets.algebra",
    "commands.sorted_set_pops": "commands.sorted_sets.pops",
    "commands.sorted_set_ranges": "commands.sorted_sets.ranges",
    "commands.sorted_set_spans": "commands.sorted_sets.spans",
    "commands.sorted_sets": "commands.sorted_sets.members",
    "commands.storing": "commands.keys.storing",
    "commands.stream_claims": "commands.streams.claims",
    "commands.stream_effects": "commands.streams.effects",
    "commands.stream_groups": "commands.streams.groups",
    "commands.stream_ids": "commands.streams.ids",
    "commands.stream_info": "commands.streams.info",
    "commands.stream_read_options": "commands.streams.read_options",
    "commands.stream_reads": "commands.streams.reads",
    "commands.stream_trim": "commands.streams.trim_options",
    "commands.streams": "commands.streams.entries",
    "commands.string_bulk": "commands.strings.bulk",
    "commands.string_counters": "commands.strings.counters",
    "commands.string_lcs": "commands.strings.lcs",
    "commands.string_ranges": "commands.strings.ranges",
    "commands.strings": "commands.strings.values",
    "commands.user_lines": "commands.acl.user_lines",
    "config.tables.data": "config.tables",
    "config.tables.kept": "config.tables",
    "config.tables.newer": "config.directive config.directives",
    "config.tables.newer.cluster": "config.tables.cluster",
    "config.tables.newer.persistence": "config.tables.append_only",
    "config.tables.newer.replication": "config.tables.replication",
    "config.tables.newer.server": "config.tables.general",
    "config.tables.newer.slot_migration": "config.tables.slot_migration",
    "config.tables.newer.streams": "config.tables.encodings",
    "config.tables.newer.valkey": "config.tables.general",
    "config.tables.newer.vector_sets": "modules.vector_sets",
    "config.tables.persistence": "config.tables",
    "config.tables.serving": "config.tables",
    "execution.additions": "execution.declarations.group execution.declarations.command "
    "execution.declarations.versions execution.declarations.wrappers",
    "execution.append_only": "execution.interfaces.append_only",
    "execution.authentication": "execution.acl.authentication commands.acl.user_lines",
    "execution.blocking": "execution.waiting.blocking",
    "execution.buffer_cron": "execution.clients.buffer_cron",
    "execution.client_buffers": "execution.clients.buffers",
    "execution.client_line": "execution.clients.line",
    "execution.client_memory": "execution.clients.memory",
    "execution.cluster": "execution.interfaces.cluster",
    "execution.command": "execution.declarations.command execution.declarations.group Former=Change",
    "execution.counting_session": "execution.session CountingSession=Session",
    "execution.describe": "execution.declarations.describe execution.declarations.command",
    "execution.eviction": "execution.memory.eviction",
    "execution.faults": "execution.faults.replies",
    "execution.gate": "execution.clients.gate_bits execution.table",
    "execution.grammar": "execution.declarations.grammar",
    "execution.help": "execution.declarations.help",
    "execution.host": "execution.interfaces.host execution.interfaces.connection",
    "execution.hot_keys": "execution.monitoring.hot_keys",
    "execution.interfaces.host": "execution.interfaces.connection",
    "execution.interfaces.newer_cluster": "execution.interfaces.extended_cluster "
    "NewerCluster=ExtendedCluster",
    "execution.keyspec": "execution.declarations.keyspec",
    "execution.latency": "execution.monitoring.latency",
    "execution.latency_doctor": "execution.monitoring.latency_doctor",
    "execution.latency_histogram": "execution.monitoring.latency_histogram",
    "execution.later_reply": "execution.waiting.later_reply",
    "execution.local_expiry": "execution.replication.local_expiry",
    "execution.memory_report": "execution.memory.report",
    "execution.metrics": "execution.monitoring.metrics",
    "execution.migration": "execution.interfaces.migration",
    "execution.monitors": "execution.messages.monitors",
    "execution.neighbours": "execution.interfaces.server_group Neighbours=ServerGroup",
    "execution.obedient": "execution.replication.replay ObedientSession=ReplaySession",
    "execution.observer": "execution.interfaces.observer",
    "execution.pause": "execution.waiting.pause",
    "execution.persistence": "execution.interfaces.snapshots Persistence=Snapshots",
    "execution.personality": "execution.declarations.versions execution.declarations.wrappers",
    "execution.propagation": "execution.replication.propagation",
    "execution.protection": "execution.acl.protection execution.gate",
    "execution.pubsub": "execution.messages.pubsub",
    "execution.redaction": "execution.monitoring.redaction",
    "execution.replay": "execution.replication.replay",
    "execution.replication": "execution.interfaces.replicas",
    "execution.replication_memory": "execution.memory.replication",
    "execution.replication_roles": "execution.interfaces.replication_roles",
    "execution.replication_state": "execution.replication.state",
    "execution.sentinel": "execution.interfaces.sentinel",
    "execution.slot_statistics": "execution.monitoring.slot_statistics",
    "execution.slot_trimming": "execution.replication.slot_trimming",
    "execution.slowlog": "execution.monitoring.slowlog",
    "execution.sparkline": "execution.monitoring.sparkline",
    "execution.statistics": "execution.monitoring.statistics",
    "execution.syntax": "execution.declarations.syntax",
    "execution.timeouts": "commands.arguments.timeouts",
    "execution.tracking": "execution.messages.tracking execution.clients.client",
    "execution.transaction": "execution.clients.watches",
    "execution.waits": "execution.waiting.acknowledgements",
    "execution.wire_trouble": "execution.faults.wire",
    "execution.write_stops": "execution.replication.write_stops",
    "keyspace.types.vector_set": "modules.vector_sets.value",
    "keyspace.vectors": "modules.vector_sets",
    "keyspace.vectors.attributes": "modules.vector_sets.attributes",
    "keyspace.vectors.filter": "modules.vector_sets.filter",
    "keyspace.vectors.float32": "modules.vector_sets.float32",
    "keyspace.vectors.graph": "modules.vector_sets.graph",
    "keyspace.vectors.operators": "modules.vector_sets.operators",
    "keyspace.vectors.projection": "modules.vector_sets.projection",
    "keyspace.vectors.quantization": "modules.vector_sets.quantization",
    "persistence.rdb.values": "persistence.rdb.modules",
    "persistence.rdb.vector_sets": "modules.vector_sets.value persistence.rdb.modules "
    "encode_vector_set=encode_module_value",
    "ports": "system",
    "sentinel.founding": "sentinel.initial_config",
    "server.aof_directory": "server.aof.directory",
    "server.aof_files": "server.aof.files",
    "server.aof_loading": "server.aof.loading",
    "server.aof_rewrite": "server.aof.rewrite",
    "server.aof_stream": "server.aof.stream",
    "server.aof_writer": "server.aof.writer",
    "server.append_only": "server.aof.append_only",
    "server.audience": "server.cluster.advertised_addresses audience=advertised_addresses",
    "server.background": "server.storage.background",
    "server.bulk_transfer": "server.replication.bulk_transfer",
    "server.bus": "server.cluster.bus",
    "server.client": "server.clients.connection",
    "server.client_eviction": "server.clients.eviction",
    "server.clients": "server.clients.clients",
    "server.clients.newer_connection": "server.clients.counting_connection "
    "NewerConnection=CountingConnection",
    "server.cluster": "server.cluster.driver ClusterNode=ClusterDriver",
    "server.cluster.newer_driver": "server.cluster.extended_driver NewerDriver=ExtendedDriver",
    "server.cluster_effects": "server.cluster.effects",
    "server.cluster_settings": "server.cluster.settings",
    "server.disk": "server.storage.disk",
    "server.diskless": "server.replication.diskless",
    "server.faulty_network": "server.faults.network",
    "server.files": "server.storage.files",
    "server.founding": "server.groups.initial_config founding_texts=nodes_confs_of",
    "server.full_sync": "server.replication.full_sync",
    "server.incoming_data": "server.replication.incoming_data",
    "server.limits": "server.clients.limits",
    "server.listeners": "server.net.listeners",
    "server.load_at_start": "server.storage.load_at_start",
    "server.loading": "server.storage.loading",
    "server.local_cluster": "server.groups.local_cluster",
    "server.local_links": "server.net.local_links",
    "server.locked_file": "server.storage.locked_file",
    "server.neighbourhood": "server.groups.server_group Neighbourhood=LocalServerGroup",
    "server.net.outgoing": "socket_errors",
    "server.network": "server.net.network",
    "server.nodes_file": "server.cluster.nodes_file",
    "server.persistence": "server.storage.snapshots RdbPersistence=Snapshots",
    "server.ports": "server.system_clock",
    "server.primary_connection": "server.net.outgoing socket_errors PrimaryConnection=OutgoingConnection",
    "server.primary_link": "server.replication.primary_link",
    "server.primary_stream": "server.replication.primary_stream",
    "server.programs": "server.sentinel.programs",
    "server.rdb_file": "server.storage.rdb_file",
    "server.readiness": "server.groups.readiness",
    "server.replica_output": "server.replication.replica_output",
    "server.replica_watch": "server.replication.replica_watch",
    "server.replicas": "server.replication.replicas",
    "server.replication_roles": "server.replication.roles",
    "server.replication_stream": "server.replication.stream",
    "server.resolver": "server.net.resolver",
    "server.sentinel": "server.sentinel.driver SentinelNode=SentinelDriver",
    "server.sentinel_file": "server.sentinel.config_file",
    "server.sentinel_links": "server.sentinel.links",
    "server.sentinel_loading": "server.sentinel.loading",
    "server.sentinel_scripts": "server.sentinel.scripts",
    "server.shutdown_wait": "server.replication.shutdown_wait",
    "server.sockets": "server.net.sockets",
    "server.tap": "server.faults.connection Tap=FaultyConnection",
    "server.withheld": "server.aof.delayed_replies WithheldOutput=DelayedReplies",
}
"""For each old module, the modules that have its content now, then `old=new` for each renamed object."""


class MovedModules:
    """Lets Python import modules by their old names, which are the keys of `MOVED`."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """The specification of a moved module or package; None for every other name."""
        if not fullname.startswith(_PACKAGE):
            return None
        name = fullname.removeprefix(_PACKAGE)
        is_package = any(each.startswith(f"{name}.") for each in MOVED)
        if name not in MOVED and not is_package:
            return None
        return ModuleSpec(fullname, self, is_package=is_package)  # type: ignore[arg-type]  # no `Loader`

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        """Return None, so that Python creates the module object itself."""
        return None

    def exec_module(self, module: ModuleType) -> None:
        """Give the old module the objects of the new ones."""
        if hasattr(module, "__path__"):
            keep_old_names(vars(module))
        else:
            vars(module).update(_content(module.__name__))


def keep_old_names(module: dict[str, Any]) -> None:
    """Give the module with these globals a `__getattr__`, which finds the objects that have moved away."""
    module["__getattr__"] = partial(moved_name, module["__name__"])


def moved_name(package: str, name: str) -> Any:
    """The object that had this name in the module `package`. Raises AttributeError if there was none."""
    content = {} if name.startswith("__") or _is_submodule(package, name) else _content(package)
    if name not in content:
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return content[name]


def _content(old_module: str) -> dict[str, Any]:
    """The objects of the modules that have the content of `old_module` now, also by their old names."""
    content: dict[str, Any] = {}
    for word in MOVED.get(old_module.removeprefix(_PACKAGE), "").split():
        old, is_renamed, new = word.partition("=")
        if is_renamed:
            content[old] = content[new]
        else:
            content = vars(import_module(_PACKAGE + word)) | content
    return {name: value for name, value in content.items() if not name.startswith("__")}


def _is_submodule(package: str, name: str) -> bool:
    """Whether `from package import name` means a module. Python asks for an attribute first."""
    folders = vars(import_module(package)).get("__path__")
    return bool(folders) and PathFinder.find_spec(f"{package}.{name}", folders) is not None
