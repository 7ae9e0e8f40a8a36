"""Values for INFO that describe the process and the platform."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

from pyredis_cluster.server.process import monotonic_clock

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.server.server import Server


def _executable() -> str:
    if not sys.argv or not sys.argv[0]:
        return sys.executable
    try:
        return os.path.abspath(sys.argv[0])
    except OSError:  # the working directory was deleted
        return sys.argv[0]


_EXECUTABLE = _executable()
"""Determined at the start, since the working directory may later be moved or deleted."""


def information(server: Server) -> dict[str, str]:
    """The INFO fields about process and platform, by name."""
    import platform  # imported late, because it is slow and not needed to start

    config = server.config
    facts = {
        "process_id": str(os.getpid()),
        "process_supervised": server.supervised_by,
        "os": f"{platform.system()} {platform.release()} {platform.machine()}",
        "arch_bits": str(64 if sys.maxsize > 1 << 32 else 32),
        "executable": _EXECUTABLE,
        "config_file": config.config_file,
        "tcp_port": str(config.client_port),
        "multiplexing_api": server.network.api,
        "monotonic_clock": monotonic_clock(),
    }
    if server.migrations is not None:
        facts["migrate_cached_sockets"] = str(server.migrations.kept_count)
    if server.stopping.waits_until_ms is not None:
        left_ms = server.stopping.waits_until_ms - server.state.now_ms
        facts["shutdown_in_milliseconds"] = str(left_ms)
    facts |= server.persistence.information()
    if server.tls.watch is not None:
        facts |= server.tls.watch.facts
    if server.cluster is not None:
        facts |= server.cluster.information()
    return facts | listeners(config) | cpu_seconds() | memory()


def listeners(config: Config) -> dict[str, str]:
    """The INFO fields `listener0` (TCP), `listener1` (Unix socket) and `listener2` (TLS).

    The numbers are fixed. A kind of socket that is not used has no field.
    """
    found: dict[str, str] = {}
    addresses = "".join(f",bind={address}" for address in config.words("bind"))
    if port := config.integer("port"):
        found["listener0"] = f"name=tcp{addresses},port={port}"
    if config.text("unixsocket"):
        found["listener1"] = f"name=unix,bind={config.text('unixsocket')}"
    if port := config.integer("tls-port"):
        found["listener2"] = f"name=tls{addresses},port={port}"
    return found


def cpu_seconds() -> dict[str, str]:
    """CPU time of the process, its children and, if the platform reports it, its main thread."""
    try:
        import resource
    except ImportError:
        times = os.times()
        return {
            "used_cpu_sys": f"{times.system:.6f}",
            "used_cpu_user": f"{times.user:.6f}",
            "used_cpu_sys_children": f"{times.children_system:.6f}",
            "used_cpu_user_children": f"{times.children_user:.6f}",
        }
    whom = [("", resource.RUSAGE_SELF), ("_children", resource.RUSAGE_CHILDREN)]
    if hasattr(resource, "RUSAGE_THREAD"):
        whom.append(("_main_thread", resource.RUSAGE_THREAD))
    facts: dict[str, str] = {}
    for suffix, who in whom:
        usage = resource.getrusage(who)
        facts[f"used_cpu_sys{suffix}"] = f"{usage.ru_stime:.6f}"
        facts[f"used_cpu_user{suffix}"] = f"{usage.ru_utime:.6f}"
    return facts


def memory() -> dict[str, str]:
    """Memory of the process and the machine, as far as the platform reports them."""
    facts: dict[str, str] = {}
    try:
        page_bytes = os.sysconf("SC_PAGE_SIZE")
        facts["total_system_memory"] = str(page_bytes * os.sysconf("SC_PHYS_PAGES"))
        with open("/proc/self/statm", encoding="ascii") as statm:
            facts["used_memory_rss"] = str(int(statm.read().split()[1]) * page_bytes)
    except (OSError, ValueError, AttributeError, IndexError):
        pass
    return facts
