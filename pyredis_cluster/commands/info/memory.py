"""The section Memory of INFO."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING

from pyredis_cluster.commands.info.fields import Facts
from pyredis_cluster.execution.interfaces.scripting import ScriptingFigures
from pyredis_cluster.execution.memory.report import look

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState


def memory(server: ServerState, facts: Facts) -> str:
    """The fields of section Memory."""
    report = look(server, facts)
    used, rss, replication = report.used, report.rss, report.replication
    system_bytes = int(facts.get("total_system_memory", 0))
    limit_bytes = server.config.integer("maxmemory")
    fragmentation = f"{report.fragmentation:.2f}"
    return (
        f"used_memory:{used}\r\n"
        f"used_memory_human:{human(used)}\r\n"
        f"used_memory_rss:{rss}\r\n"
        f"used_memory_rss_human:{human(rss)}\r\n"
        f"used_memory_peak:{report.peak}\r\n"
        f"used_memory_peak_human:{human(report.peak)}\r\n"
        f"used_memory_peak_perc:{report.peak_percentage:.2f}%\r\n"
        f"used_memory_overhead:{report.overhead}\r\n"
        f"used_memory_startup:{report.startup}\r\n"
        f"used_memory_dataset:{report.dataset}\r\n"
        f"used_memory_dataset_perc:{report.dataset_percentage:.2f}%\r\n"
        f"allocator_allocated:{used}\r\n"
        f"allocator_active:{rss}\r\n"
        f"allocator_resident:{rss}\r\n"
        f"total_system_memory:{system_bytes}\r\n"
        f"total_system_memory_human:{human(system_bytes)}\r\n"
        f"{_scripts(report.scripting)}"
        f"maxmemory:{limit_bytes}\r\n"
        f"maxmemory_human:{human(limit_bytes)}\r\n"
        f"maxmemory_policy:{server.config.text('maxmemory-policy')}\r\n"
        f"allocator_frag_ratio:{fragmentation}\r\n"
        f"allocator_frag_bytes:{report.fragmentation_bytes}\r\n"
        "allocator_rss_ratio:1.00\r\n"
        "allocator_rss_bytes:0\r\n"
        "rss_overhead_ratio:1.00\r\n"
        "rss_overhead_bytes:0\r\n"
        f"mem_fragmentation_ratio:{fragmentation}\r\n"
        f"mem_fragmentation_bytes:{report.fragmentation_bytes}\r\n"
        f"mem_not_counted_for_evict:{report.uncounted}\r\n"
        f"mem_replication_backlog:{replication.backlog}\r\n"
        f"mem_total_replication_buffers:{replication.buffers}\r\n"
        f"mem_clients_slaves:{replication.replicas}\r\n"
        f"mem_clients_normal:{report.clients}\r\n"
        f"mem_cluster_links:{report.cluster_links}\r\n"
        "mem_aof_buffer:0\r\n"
        "mem_allocator:libc\r\n"
        "active_defrag_running:0\r\n"
        "lazyfree_pending_objects:0\r\n"
        f"lazyfreed_objects:{server.statistics.lazyfreed_objects + server.keyspace.lazy_free.count}\r\n"
    )


@lru_cache(maxsize=16)
def _scripts(figures: ScriptingFigures) -> str:
    """The fields about the memory that scripts and functions take."""
    vm_bytes = figures.eval_vm_bytes + figures.function_vm_bytes
    code_bytes = figures.scripts_bytes + figures.functions_bytes
    return (
        f"used_memory_lua:{figures.eval_vm_bytes}\r\n"
        f"used_memory_vm_eval:{figures.eval_vm_bytes}\r\n"
        f"used_memory_lua_human:{human(figures.eval_vm_bytes)}\r\n"
        f"used_memory_scripts_eval:{figures.scripts_bytes}\r\n"
        f"number_of_cached_scripts:{figures.scripts}\r\n"
        f"number_of_functions:{figures.functions}\r\n"
        f"number_of_libraries:{figures.libraries}\r\n"
        f"used_memory_vm_functions:{figures.function_vm_bytes}\r\n"
        f"used_memory_vm_total:{vm_bytes}\r\n"
        f"used_memory_vm_total_human:{human(vm_bytes)}\r\n"
        f"used_memory_functions:{figures.functions_bytes}\r\n"
        f"used_memory_scripts:{code_bytes}\r\n"
        f"used_memory_scripts_human:{human(code_bytes)}\r\n"
    )


@lru_cache(maxsize=64)
def human(size: int) -> str:
    """Format a number of bytes for people, like `1.50M`."""
    if size < 1024:
        return f"{size}B"
    number = float(size)
    for unit in "KMGTP":
        number /= 1024
        if number < 1024:
            return f"{number:.2f}{unit}"
    return f"{size}B"
