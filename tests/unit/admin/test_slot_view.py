"""Reading the state of one slot again during a repair."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pyredis_cluster.admin.errors import AdminError
from pyredis_cluster.admin.open_slots import plan_open_slot
from pyredis_cluster.admin.slot_view import SlotView
from pyredis_cluster.admin.steps import AwaitEpoch, MoveSlot, Step
from pyredis_cluster.admin.topology import parse_nodes
from tests.unit.admin.fakes import FakeCluster
from tests.unit.admin.nodes import node
from tests.unit.admin.test_open_slots import acts, opening

ONE, TWO = "1" * 40, "2" * 40
TEXT = (
    f"{TWO} 127.0.0.1:7002@17002,myself master - 0 0 2 connected 0 3-4 11\n"
    f"{ONE} 127.0.0.1:7001@17001 myself,master - 0 0 1 connected 1-2 5 9-10 [1->-{TWO}] [11-<-{TWO}]\n"
    f"{'3' * 40} 127.0.0.1:7003@17003 slave {ONE} 0 0 1 connected\n"
)


@pytest.mark.parametrize("slot", range(13))
def test_a_view_of_one_slot_agrees_with_the_whole_reply(slot: int) -> None:
    two, one, _ = parse_nodes(TEXT)
    view = SlotView(TEXT, slot)
    myself = view.myself()
    assert myself.slots == one.slots & {slot}
    assert myself.migrating.get(slot) == one.migrating.get(slot)
    assert myself.importing.get(slot) == one.importing.get(slot)
    assert view.is_owner(TWO) == (slot in two.slots)
    assert view.primary_ids() == {ONE, TWO}


def test_a_line_with_too_few_fields_is_an_error() -> None:
    with pytest.raises(AdminError, match="invalid CLUSTER NODES reply"):
        SlotView("OK\n", 1)


class OpenSlot:
    """Slot 5 is moving from the first of two primaries to the second. The first has a replica."""

    def __init__(self) -> None:
        self.source, self.target = node(1, [4, 5]), node(2, [6])
        self.replica = node(3, follows=self.source)
        self.source.migrating[5] = TWO
        self.target.importing[5] = ONE
        self.fake = FakeCluster([self.source, self.target, self.replica])

    def plan(self) -> list[Step]:
        return acts(plan_open_slot(5, self.fake.live.examine(5)).steps)


def test_an_intact_move_is_finished_without_setting_its_marks_again() -> None:
    slot = OpenSlot()
    assert slot.plan() == [MoveSlot(slot.source, slot.target, 5, is_open=True)]


def test_each_primary_is_asked_once_for_a_slot_and_no_replica() -> None:
    slot = OpenSlot()
    slot.plan()
    assert [text for text in slot.fake.sent if "SELECT" not in text] == [
        "7001 CLUSTER NODES",
        "7001 CLUSTER COUNTKEYSINSLOT 5",
        "7002 CLUSTER NODES",
        "7002 CLUSTER COUNTKEYSINSLOT 5",
    ]


def test_a_target_with_a_lower_epoch_waits_for_that_of_the_source() -> None:
    slot = OpenSlot()
    slot.source.config_epoch = 9
    slot.fake.show(slot.source, slot.fake.live.nodes)
    slot.source.config_epoch = 1
    assert slot.plan() == [AwaitEpoch(slot.target, slot.source), MoveSlot(slot.source, slot.target, 5)]


def test_a_target_that_knows_another_owner_is_corrected() -> None:
    slot = OpenSlot()
    slot.fake.show(slot.target, [replace(slot.source, slots={4}), slot.target, node(9, [5])])
    assert slot.plan()[:2] == opening(slot.source, slot.target)


def test_a_failover_is_noticed_before_the_old_primary_knows_of_it() -> None:
    slot = OpenSlot()
    promoted = node(3, [4, 5])
    slot.fake.show(slot.target, [slot.source, slot.target, promoted])
    slot.fake.links[slot.replica].replies["CLUSTER NODES"] = [
        f"{promoted.node_id} 127.0.0.1:7003@17003 myself,master - 0 0 3 connected 4-5\n".encode()
    ]
    slot.fake.live.examine(5)
    assert not slot.replica.is_replica
    assert slot.replica.slots == {4, 5}
