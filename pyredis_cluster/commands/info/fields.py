"""The fields of INFO as text and as pairs, and a list of the fields that older versions of Redis lack."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING

from pyredis_cluster.version import Version, version

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState

Facts = Mapping[str, str]
"""INFO values about the server process, such as its id, by field name. From `Host.information`."""

Fields = Iterable[tuple[str, object]]


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


SINCE: Mapping[Version, frozenset[str]] = {
    version("7.2"): _words(
        """
        total_blocking_keys total_blocking_keys_on_nokey
        eventloop_cycles eventloop_duration_sum eventloop_duration_cmd_sum
        instantaneous_eventloop_cycles_per_sec instantaneous_eventloop_duration_usec
        acl_access_denied_auth acl_access_denied_cmd acl_access_denied_key acl_access_denied_channel
        Debug
        """
    ),
    version("7.0"): _words(
        """
        used_memory_vm_eval used_memory_scripts_eval number_of_functions number_of_libraries
        used_memory_vm_functions used_memory_vm_total used_memory_vm_total_human used_memory_functions
        mem_total_replication_buffers mem_cluster_links
        async_loading current_cow_peak rdb_saves rdb_last_load_keys_expired rdb_last_load_keys_loaded
        aof_rewrites aof_rewrites_consecutive_failures
        total_net_repl_input_bytes total_net_repl_output_bytes
        instantaneous_input_repl_kbps instantaneous_output_repl_kbps
        evicted_clients total_eviction_exceeded_time current_eviction_exceeded_time pubsubshard_channels
        total_active_defrag_time current_active_defrag_time reply_buffer_shrinks reply_buffer_expands
        Latencystats
        """
    ),
}
"""For each version, the fields and sections of INFO that it added. `listenerN` is also new in 7.2."""


def newer_than(of: Version) -> frozenset[str]:
    """The fields and sections of INFO that a server of version `of` does not have yet."""
    return frozenset[str]().union(*(fields for since, fields in SINCE.items() if of < since))


Section = Callable[["ServerState", Facts], str]
"""A function that returns the lines of a section of INFO, without the title.

One format string takes a fraction of the time of a pair for each field, and health checks send INFO often.
"""

_LINE = re.compile(r"([^:]*):(.*?)\r\n", re.DOTALL)


def lines_of(fields: Fields) -> str:
    """A line `field:value` for each field."""
    return "".join([f"{field}:{value}\r\n" for field, value in fields])


def fields_of(lines: str) -> list[tuple[str, object]]:
    """Split the lines of a section into fields, for the versions that add, change or drop some."""
    return _LINE.findall(lines)
