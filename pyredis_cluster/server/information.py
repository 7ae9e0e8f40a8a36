"""Values for INFO that describe the process and the platform."""

from __future__ import annotations

import os
import sys
from functools import cache
from typing import TYPE_CHECKING

from pyredis_cluster.server.process import monotonic_clock
from pyredis_cluster.warm_up import warming_up

if sys.platform != "win32":
    import resource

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
    config = server.config
    facts = {
        **_platform(),
        "process_id": str(os.getpid()),
        "process_supervised": server.supervised_by,
        "executable": _EXECUTABLE,
        "config_file": config.config_file,
        "tcp_port": str(config.client_port),
        "multiplexing_api": server.network.api,
        **listeners(config),
        **cpu_seconds(),
        **_system_memory(),
    }
    if server.migrations is not None:
        facts["migrate_cached_sockets"] = str(server.migrations.kept_count)
    if server.stopping.waits_until_ms is not None:
        left_ms = server.stopping.waits_until_ms - server.state.now_ms
        facts["shutdown_in_milliseconds"] = str(left_ms)
    facts |= server.persistence.information()
    if server.tls.watch is not None:
        facts |= server.tls.watch.facts
    facts |= memory_information(server)
    return facts


def memory_information(server: Server) -> dict[str, str]:
    """The INFO fields about the memory of the process and about the cluster bus, by name."""
    facts = server.cluster.information() if server.cluster is not None else {}
    try:
        statm = os.open("/proc/self/statm", os.O_RDONLY)
        try:
            facts["used_memory_rss"] = str(int(os.read(statm, 256).split()[1]) * os.sysconf("SC_PAGE_SIZE"))
        finally:
            os.close(statm)
    except (OSError, ValueError, AttributeError, IndexError):
        pass  # The platform does not report it.
    return facts


@cache
@warming_up()
def _platform() -> dict[str, str]:
    """The INFO fields that never change."""
    import platform  # imported late, because it is slow and not needed to start

    names = platform.uname()
    return {
        "os": f"{names.system} {names.release} {names.machine}",
        "arch_bits": str(64 if sys.maxsize > 1 << 32 else 32),
        "monotonic_clock": monotonic_clock(),
    }


def listeners(config: Config) -> dict[str, str]:
    """The INFO fields `listener0` (TCP), `listener1` (Unix socket) and `listener2` (TLS).

    The numbers are fixed. A kind of socket that is not used has no field.
    """
    found: dict[str, str] = {}
    addresses = "".join([f",bind={address}" for address in config.words("bind")])
    if port := config.integer("port"):
        found["listener0"] = f"name=tcp{addresses},port={port}"
    if config.text("unixsocket"):
        found["listener1"] = f"name=unix,bind={config.text('unixsocket')}"
    if port := config.integer("tls-port"):
        found["listener2"] = f"name=tls{addresses},port={port}"
    return found


def cpu_seconds() -> dict[str, str]:
    """CPU time of the process, its children and, if the platform reports it, its main thread."""
    if sys.platform == "win32":
        times = os.times()
        return {
            "used_cpu_sys": f"{times.system:.6f}",
            "used_cpu_user": f"{times.user:.6f}",
            "used_cpu_sys_children": f"{times.children_system:.6f}",
            "used_cpu_user_children": f"{times.children_user:.6f}",
        }
    process = resource.getrusage(resource.RUSAGE_SELF)
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    facts = {
        "used_cpu_sys": f"{process.ru_stime:.6f}",
        "used_cpu_user": f"{process.ru_utime:.6f}",
        "used_cpu_sys_children": f"{children.ru_stime:.6f}",
        "used_cpu_user_children": f"{children.ru_utime:.6f}",
    }
    if hasattr(resource, "RUSAGE_THREAD"):
        thread = resource.getrusage(resource.RUSAGE_THREAD)
        facts["used_cpu_sys_main_thread"] = f"{thread.ru_stime:.6f}"
        facts["used_cpu_user_main_thread"] = f"{thread.ru_utime:.6f}"
    return facts


def _system_memory() -> dict[str, str]:
    """The memory of the machine, if the platform reports it."""
    try:
        return {"total_system_memory": str(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"))}
    except (OSError, ValueError, AttributeError):
        return {}
