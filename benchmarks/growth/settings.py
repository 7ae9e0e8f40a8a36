"""The settings that add bookkeeping to commands."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Setting:
    """Options of the server, and requests that turn the setting on, in the notation of `cases.txt`."""

    options: str = ""
    requests: str = "PING"
    """Sent on the measured connection before the data is stored."""
    listener: str = "PING"
    """Sent on a connection of its own, whose further input is read and dropped."""


def _eviction(policy: str) -> Setting:
    return Setting(f"--maxmemory 8gb --maxmemory-policy {policy}")


SETTINGS = {
    "plain": Setting(),
    "noeviction": _eviction("noeviction"),
    "lru": _eviction("allkeys-lru"),
    "lfu": _eviction("allkeys-lfu"),
    "ttl": _eviction("volatile-ttl"),
    "client-memory": Setting("--maxmemory-clients 4gb"),
    "aof": Setting("--appendonly yes --auto-aof-rewrite-percentage 0"),
    "replica": Setting(),
    "cluster": Setting(),
    "modules": Setting(),
    "events": Setting("--notify-keyspace-events KEAmn", listener="SUBSCRIBE __keyevent__:del"),
    "tracking": Setting(requests="CLIENT TRACKING ON NOLOOP"),
    "broadcast": Setting(listener="CLIENT TRACKING ON BCAST"),
    "monitor": Setting(listener="MONITOR"),
    "slowlog": Setting("--slowlog-log-slower-than 0 --latency-monitor-threshold 1"),
    "acl": Setting(requests="ACL SETUSER default resetkeys ~{* ~key:* ~a -lolwut"),
    "slot-stats": Setting("--cluster-slot-stats-enabled yes"),
    "key-memory": Setting("--key-memory-histograms yes"),
    "hotkeys": Setting(requests="HOTKEYS START METRICS 2 CPU NET"),
}
"""By name. `replica` and `cluster` are arguments of `Contender`. `slot-stats` needs `cluster`.

With `modules`, the real server loads the `.so` files in the directory `PYREDIS_TEST_MODULES`.
"""
