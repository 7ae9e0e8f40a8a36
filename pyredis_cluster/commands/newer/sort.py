"""SORT and SORT_RO in a cluster accept patterns for keys in the slot of the sorted key."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.sort import run_sort
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.protocol.slots import key_slot

sort = Additions("generic")


def leaves_slot(pattern: bytes, key: bytes) -> bool:
    """Whether keys that match `pattern` may be in a different slot from `key`."""
    if b"*" not in pattern:
        return key_slot(pattern) != key_slot(key)
    before, _, rest = pattern.partition(b"{")
    tag, closing, _ = rest.partition(b"}")
    return not closing or not tag or b"*" in before + tag or key_slot(tag) != key_slot(key)


def _names_other_slot(pattern: bytes, key: bytes) -> bool:
    """Whether a SORT pattern may name keys outside the slot of `key`. False for `#`, the element itself."""
    return pattern != b"#" and leaves_slot(pattern, key)


for _since, _check in (("valkey-8.0.0", leaves_slot), ("7.4.0,valkey-8.1.0", _names_other_slot)):
    sort.since(_since, "SORT")(partial(run_sort, leaves_slot=_check, may_store=True))
    sort.since(_since, "SORT_RO")(partial(run_sort, leaves_slot=_check, may_store=False))
