"""Directives about the allocator. They are accepted and shown, but have no effect."""

from __future__ import annotations

from pyredis_cluster.config.directive import (
    Declarations,
    number,
    size,
    yes_no,
)
from pyredis_cluster.config.kinds import (
    LLONG_MAX,
)

ALLOCATOR: Declarations = [
    yes_no("activerehashing", True, "Resize the hash tables of keys while the server is idle.", acts=False),
    yes_no(
        "jemalloc-bg-thread", True, "Let jemalloc return unused memory in a background thread.", acts=False
    ),
    yes_no("activedefrag", False, "Defragment memory.", acts=False),
    size(
        "active-defrag-ignore-bytes",
        100 << 20,
        "Bytes of fragmentation below which defragmentation does not start.",
        low=1,
        acts=False,
    ),
    number(
        "active-defrag-threshold-lower",
        10,
        "Percentage of fragmentation at which defragmentation starts.",
        high=1000,
        acts=False,
    ),
    number(
        "active-defrag-threshold-upper",
        100,
        "Percentage of fragmentation at which defragmentation works hardest.",
        high=1000,
        acts=False,
    ),
    number(
        "active-defrag-cycle-min",
        1,
        "Minimum percentage of CPU time spent on defragmentation.",
        low=1,
        high=99,
        acts=False,
    ),
    number(
        "active-defrag-cycle-max",
        25,
        "Maximum percentage of CPU time spent on defragmentation.",
        low=1,
        high=99,
        acts=False,
    ),
    number(
        "active-defrag-max-scan-fields",
        1000,
        "Number of elements above which a value is defragmented in several steps.",
        low=1,
        high=LLONG_MAX,
        acts=False,
    ),
    number(
        "active-defrag-cycle-us",
        500,
        "Duration of one defragmentation cycle, in microseconds.",
        high=100_000,
        acts=False,
        since="valkey-8.1.0",
    ),
]
