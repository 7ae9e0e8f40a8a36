"""Each fault on the servers has exactly one complete declaration."""

import pytest

from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.inject.fault_kind import AsyncFaultKind
from pyredis_cluster.finders.inject.kinds import DECLARATIONS, Kill, declare


def test_each_server_side_fault_kind_has_a_declaration():
    assert set(DECLARATIONS) == {fault for fault in Fault if not fault.has(Trait.OF_CALL)}


def test_released_fault_kinds_keep_their_order():
    released = [
        "lost_request", "lost_reply", "stale_read", "lost_write", "kill", "dead", "frozen", "failover",
        "reshard_half", "reshard_moved", "restart", "outage", "black_hole", "reordered", "readonly",
        "late_reply", "race", "script_flush", "expiry",
    ]  # fmt: skip
    declared = [fault.name.lower() for fault in DECLARATIONS]
    assert declared[: len(released)] == released


@pytest.mark.parametrize(
    ("declaration", "error"), [(Kill, "declared twice"), (AsyncFaultKind, "does not say what")]
)
def test_a_duplicate_or_incomplete_fault_declaration_raises_type_error(declaration, error):
    with pytest.raises(TypeError, match=error):
        declare(Fault.KILL)(declaration)
