"""Directives about eviction, expiry and freeing memory."""

from __future__ import annotations

from pyredis_cluster.config.directive import (
    Declarations,
    changed,
    choice,
    number,
    size,
    yes_no,
)
from pyredis_cluster.config.kinds import (
    ULLONG_MAX,
    Choice,
    Number,
)

_POLICIES = (
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "noeviction",
)
_WITH_LRM = Choice(
    *("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm"),
    *("allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "noeviction"),
)

MEMORY: Declarations = [
    size(
        "maxmemory",
        0,
        "Memory limit in bytes, above which keys are evicted or writes refused; 0 means no limit.",
        high=ULLONG_MAX,
    ),
    choice(
        "maxmemory-policy", "noeviction", _POLICIES, "Which keys are evicted when `maxmemory` is reached."
    ),
    number(
        "maxmemory-samples",
        5,
        "Number of keys that are sampled to choose one to evict.",
        low=1,
    ),
    number(
        "maxmemory-eviction-tenacity",
        10,
        "How long eviction may delay requests, on a scale from 0 to 100.",
        high=100,
    ),
    number(
        "lfu-log-factor",
        10,
        "Damping of a key's LFU counter: the higher, the more accesses it takes to raise the counter.",
    ),
    number("lfu-decay-time", 1, "Idle minutes that lower a key's LFU counter by one; 0 means never."),
    number(
        "active-expire-effort",
        1,
        "Effort spent on deleting expired keys in the background, on a scale from 1 to 10.",
        low=1,
        high=10,
    ),
    yes_no("lazyfree-lazy-eviction", False, "Count large evicted values as lazily freed, as with UNLINK."),
    yes_no("lazyfree-lazy-expire", False, "Count large expired values as lazily freed, as with UNLINK."),
    yes_no(
        "lazyfree-lazy-server-del", False, "Count large overwritten values as lazily freed, as with UNLINK."
    ),
    yes_no("lazyfree-lazy-user-del", False, "Make DEL behave like UNLINK."),
    yes_no("lazyfree-lazy-user-flush", False, "Make ASYNC the default for FLUSHALL and FLUSHDB."),
    changed("maxmemory-policy", "8.6.0", kind=_WITH_LRM),
    yes_no(
        "import-mode",
        False,
        "Neither expire nor evict keys, while a tool copies data in.",
        since="valkey-8.1.0",
    ),
    *(
        changed(f"lazyfree-lazy-{cause}", "valkey-8.0.0", default=True)
        for cause in ("eviction", "expire", "server-del", "user-del", "user-flush")
    ),
    changed("maxmemory-samples", "7.4.0,valkey-8.0.0", kind=Number(1, 64)),
]
