"""The sections Stats, Commandstats, Errorstats, Latencystats and Keyspace of INFO.

These figures differ from those of real servers on purpose:

- `avg_ttl` is the current average of up to 100 keys, not a running estimate of the expiry cycle.
- Before 7.2, a blocked command counts when it ends, not when it blocks.
- All error replies are counted in one place, so DEBUG ERROR counts, too. As Valkey 9.1, so does a script's
  `error({err=...})` beyond 128 codes.
- Sizes are measured for whole requests. So for transactions, HOTKEYS counts more bytes, and
  `network-bytes-out` of CLUSTER SLOT-STATS fewer. That command counts the time of a blocking command when it
  blocks, that of a script without declared keys for no slot, and an inline request with its size in RESP.
"""

from __future__ import annotations

from itertools import islice
from operator import add
from typing import TYPE_CHECKING

from pyredis_cluster.commands.info.fields import Facts
from pyredis_cluster.execution.acl.permissions import Reason
from pyredis_cluster.execution.monitoring.latency_histogram import percentile_us

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.keyspace.database import Database

_TTL_SAMPLES = 100
_UNSAFE = str.maketrans("#:\n\r", "____")


def stats(server: ServerState, facts: Facts) -> str:
    """The fields of section Stats.

    Those about defragmentation and I/O threads are 0, because this server has neither.
    """
    statistics, metrics, tracking = server.statistics, server.metrics, server.tracking
    cycles = metrics.loop_cycles.per_second
    busy_us = metrics.loop_busy_ns.per_second / 1000
    denials = statistics.acl_denials
    return (
        f"total_connections_received:{statistics.connections_received}\r\n"
        f"total_commands_processed:{server.table.total_calls()}\r\n"
        f"instantaneous_ops_per_sec:{int(metrics.commands.per_second)}\r\n"
        f"total_net_input_bytes:{statistics.all_input_bytes}\r\n"
        f"total_net_output_bytes:{statistics.all_output_bytes}\r\n"
        f"total_net_repl_input_bytes:{statistics.net_repl_input_bytes}\r\n"
        f"total_net_repl_output_bytes:{statistics.net_repl_output_bytes}\r\n"
        f"instantaneous_input_kbps:{metrics.input_bytes.per_second / 1024:.2f}\r\n"
        f"instantaneous_output_kbps:{metrics.output_bytes.per_second / 1024:.2f}\r\n"
        f"instantaneous_input_repl_kbps:{metrics.replication_input_bytes.per_second / 1024:.2f}\r\n"
        f"instantaneous_output_repl_kbps:{metrics.replication_output_bytes.per_second / 1024:.2f}\r\n"
        f"rejected_connections:{statistics.rejected_connections}\r\n"
        f"sync_full:{statistics.sync_full}\r\n"
        f"sync_partial_ok:{statistics.sync_partial_ok}\r\n"
        f"sync_partial_err:{statistics.sync_partial_err}\r\n"
        f"{_keys(server)}"
        f"pubsub_channels:{len(server.pubsub.channels)}\r\n"
        f"pubsub_patterns:{len(server.pubsub.patterns)}\r\n"
        f"pubsubshard_channels:{len(server.pubsub.shard_channels)}\r\n"
        "latest_fork_usec:0\r\n"
        f"total_forks:{statistics.background_jobs}\r\n"
        f"migrate_cached_sockets:{facts.get('migrate_cached_sockets', 0)}\r\n"
        f"slave_expires_tracked_keys:{len(server.local_expiry)}\r\n"
        "active_defrag_hits:0\r\n"
        "active_defrag_misses:0\r\n"
        "active_defrag_key_hits:0\r\n"
        "active_defrag_key_misses:0\r\n"
        "total_active_defrag_time:0\r\n"
        "current_active_defrag_time:0\r\n"
        f"tracking_total_keys:{len(tracking.readers) if tracking is not None else 0}\r\n"
        f"tracking_total_items:{tracking.item_count if tracking is not None else 0}\r\n"
        f"tracking_total_prefixes:{len(tracking.prefixes) if tracking is not None else 0}\r\n"
        f"unexpected_error_replies:{statistics.unexpected_error_replies}\r\n"
        f"total_error_replies:{statistics.total_error_replies}\r\n"
        "dump_payload_sanitizations:0\r\n"
        f"total_reads_processed:{statistics.reads_processed}\r\n"
        f"total_writes_processed:{statistics.writes_processed}\r\n"
        "io_threaded_reads_processed:0\r\n"
        "io_threaded_writes_processed:0\r\n"
        f"reply_buffer_shrinks:{statistics.reply_buffer_shrinks}\r\n"
        f"reply_buffer_expands:{statistics.reply_buffer_expands}\r\n"
        f"eventloop_cycles:{statistics.loop_cycles}\r\n"
        f"eventloop_duration_sum:{statistics.loop_busy_ns // 1000}\r\n"
        f"eventloop_duration_cmd_sum:{statistics.loop_commands_ns // 1000}\r\n"
        f"instantaneous_eventloop_cycles_per_sec:{int(cycles)}\r\n"
        f"instantaneous_eventloop_duration_usec:{int(busy_us / cycles) if cycles else 0}\r\n"
        f"acl_access_denied_auth:{denials[Reason.AUTH]}\r\n"
        f"acl_access_denied_cmd:{denials[Reason.COMMAND]}\r\n"
        f"acl_access_denied_key:{denials[Reason.KEY]}\r\n"
        f"acl_access_denied_channel:{denials[Reason.CHANNEL]}\r\n"
    )


def _keys(server: ServerState) -> str:
    space = server.keyspace
    return (
        f"expired_keys:{space.expired_keys}\r\n"
        f"expired_stale_perc:{server.expiry.stale_percentage:.2f}\r\n"
        f"expired_time_cap_reached_count:{server.expiry.time_cap_reached_count}\r\n"
        f"expire_cycle_cpu_milliseconds:{server.expiry.elapsed_ns // 1_000_000}\r\n"
        f"evicted_keys:{space.evicted_keys}\r\n"
        f"evicted_clients:{server.statistics.evicted_clients}\r\n"
        f"total_eviction_exceeded_time:{server.eviction.exceeded_ns // 1_000_000}\r\n"
        f"current_eviction_exceeded_time:{server.eviction.currently_exceeded_ns // 1_000_000}\r\n"
        f"keyspace_hits:{space.hits}\r\n"
        f"keyspace_misses:{space.misses}\r\n"
    )


def commandstats(server: ServerState, facts: Facts) -> str:
    """The fields of section Commandstats: commands that were called or refused."""
    # Add up entries of the same name: before 7.0, subcommands are counted under the name of their command.
    sums: dict[str, tuple[int, int, int, int]] = {}
    for entry in server.table.used_entries():
        counts = (entry.calls, entry.elapsed_ns + entry.nested_ns, entry.rejected_calls, entry.failed_calls)
        name = entry.command.name
        sums[name] = tuple(map(add, sums[name], counts)) if name in sums else counts
    text = ""
    for name, (calls, elapsed_ns, rejected_calls, failed_calls) in sums.items():
        if calls or rejected_calls or failed_calls:
            microseconds = elapsed_ns // 1000
            per_call = microseconds / calls if calls else 0.0
            text += (
                f"cmdstat_{name}:calls={calls},usec={microseconds},usec_per_call={per_call:.2f},"
                f"rejected_calls={rejected_calls},failed_calls={failed_calls}\r\n"
            )
    return text


def errorstats(server: ServerState, facts: Facts) -> str:
    """The fields of section Errorstats: counts for each error code, sorted by code."""
    text = ""
    for code, count in sorted(server.statistics.errors.items()):
        text += f"errorstat_{code.decode('utf-8', 'surrogateescape').translate(_UNSAFE)}:count={count}\r\n"
    return text


def latencystats(server: ServerState, facts: Facts) -> str:
    """The fields of section Latencystats: percentiles of the time that each command takes."""
    if not server.config.flag("latency-tracking"):
        return ""
    percentiles = server.config.latency_percentiles
    text = ""
    for entry in server.table.used_entries():
        if entry.histogram:
            times = (f"p{_short(each)}={percentile_us(entry.histogram, each):.3f}" for each in percentiles)
            text += f"latency_percentiles_usec_{entry.command.name}:{','.join(times)}\r\n"
    return text


def _short(number: float) -> str:
    return f"{number:f}".rstrip("0").rstrip(".")


def keyspace(server: ServerState, facts: Facts) -> str:
    """The fields of section Keyspace: databases with keys."""
    text = ""
    for database in server.keyspace.databases:
        if database.values:
            text += (
                f"db{database.index}:keys={len(database.values)},expires={len(database.expires)},"
                f"avg_ttl={_average_ttl(database)}\r\n"
            )
    return text


def debug(server: ServerState, facts: Facts) -> str:
    """The fields of section Debug, which INFO shows only if it is named."""
    statistics = server.statistics
    file = server.append_only
    return (
        f"eventloop_duration_aof_sum:{file.write_ns() // 1000 if file is not None else 0}\r\n"
        f"eventloop_duration_cron_sum:{statistics.loop_cron_ns // 1000}\r\n"
        f"eventloop_duration_max:{statistics.loop_longest_cycle_ns // 1000}\r\n"
        f"eventloop_cmd_per_cycle_max:{statistics.loop_most_commands}\r\n"
    )


def _average_ttl(database: Database) -> int:
    """The average time to live in milliseconds, from a sample of the keys with an expiry time.

    0 if there are none.
    """
    now_ms = database.keyspace.now_ms
    sampled = islice(database.expires.values(), _TTL_SAMPLES)
    left = [due_ms - now_ms if due_ms > now_ms else 0 for due_ms in sampled]
    return sum(left) // len(left) if left else 0
