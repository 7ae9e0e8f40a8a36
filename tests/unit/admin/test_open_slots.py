"""Repairing half-moved and unassigned slots: the plans and their texts. `tests/repairs/` runs them."""

from __future__ import annotations

import pytest

from pyredis_cluster.admin.coverage import cover_empty, cover_multiple, cover_single, sort_uncovered
from pyredis_cluster.admin.holdings import Holding, choose_roles, find_risks
from pyredis_cluster.admin.open_slots import FixPlan, plan_multiple_owners, plan_open_slot
from pyredis_cluster.admin.steps import (
    AssignSlot,
    AwaitEpoch,
    CloseSlot,
    ForgetSlot,
    GatherKeys,
    ImportSlot,
    MigrateSlot,
    MoveSlot,
    Say,
    Step,
    TakeSlot,
    Together,
)
from pyredis_cluster.admin.topology import Node
from tests.unit.admin.nodes import node

SLOT = 5


class Three:
    """Three fake primaries. The first one owns the slot that is to be repaired."""

    def __init__(self) -> None:
        self.one, self.two, self.three = self.nodes = [node(1, [SLOT]), node(2, [6]), node(3, [7])]

    def plan(self, *key_counts: int) -> FixPlan:
        return plan_open_slot(SLOT, self.holdings(*key_counts))

    def holdings(self, *key_counts: int) -> list[Holding]:
        return [Holding(each, SLOT, count) for each, count in zip(self.nodes, key_counts, strict=True)]

    def migrates(self, source: Node, target: Node) -> None:
        source.migrating[SLOT] = target.node_id

    def imports(self, target: Node, source: Node) -> None:
        target.importing[SLOT] = source.node_id


@pytest.fixture
def three() -> Three:
    return Three()


def acts(steps: list[Step]) -> list[Step]:
    return [step for step in steps if not isinstance(step, Say)]


def texts(steps: list[Step]) -> list[str]:
    return [step.text for step in steps if isinstance(step, Say)]


def importing(target, owner, slot=SLOT):
    return Together([AssignSlot(target, slot, owner), ImportSlot(target, slot, owner)])


def opening(source, target):
    return [importing(target, source), MigrateSlot(source, SLOT, target)]


def finishing(source, target, slot=SLOT):
    return [AwaitEpoch(target, source), MoveSlot(source, target, slot)]


def test_case_1_a_move_that_was_interrupted_is_finished(three: Three) -> None:
    three.migrates(three.one, three.two)
    three.imports(three.two, three.one)
    plan = three.plan(3, 0, 0)
    assert acts(plan.steps) == opening(three.one, three.two) + finishing(three.one, three.two)
    assert texts(plan.steps) == [
        ">>> Fixing open slot 5",
        "Set as migrating in: 127.0.0.1:7001",
        "Set as importing in: 127.0.0.1:7002",
        ">>> Case 1: Moving slot 5 from 127.0.0.1:7001 to 127.0.0.1:7002",
    ]
    assert plan.failure == ""


def test_case_2_keys_of_importing_nodes_go_to_the_owner(three: Three) -> None:
    three.imports(three.two, three.one)
    plan = three.plan(3, 0, 0)
    assert acts(plan.steps) == [
        importing(three.two, three.one),
        GatherKeys(three.two, three.one, SLOT),
        CloseSlot(three.two, SLOT),
        AssignSlot(three.two, SLOT, three.one),
        AssignSlot(three.three, SLOT, three.one),
    ]
    assert texts(plan.steps)[-2:] == [
        ">>> Case 2: Moving all the 5 slot keys to its owner 127.0.0.1:7001",
        ">>> Setting 5 as STABLE in 127.0.0.1:7002",
    ]


def test_case_3_several_import_but_one_is_meant(three: Three) -> None:
    three.migrates(three.one, three.three)
    three.imports(three.two, three.one)
    three.imports(three.three, three.one)
    plan = three.plan(3, 0, 0)
    assert acts(plan.steps) == [
        *opening(three.one, three.three),
        CloseSlot(three.two, SLOT),
        *finishing(three.one, three.three),
    ]
    assert texts(plan.steps)[-1] == (
        ">>> Case 3: Moving slot 5 from 127.0.0.1:7001 to 127.0.0.1:7003 and closing it on all the other "
        "importing nodes."
    )


def test_case_3_several_import_and_none_is_meant(three: Three) -> None:
    three.migrates(three.one, node(8))
    three.imports(three.two, three.one)
    three.imports(three.three, three.one)
    plan = three.plan(3, 0, 0)
    assert acts(plan.steps) == [CloseSlot(each, SLOT) for each in three.nodes]
    assert texts(plan.steps)[-1] == ">>> Case 3: Closing slot 5 on both migrating and importing nodes."


@pytest.mark.parametrize("keys", [0, 9])
def test_case_4_a_move_that_never_began_is_called_off(three: Three, keys: int) -> None:
    three.migrates(three.one, three.two)
    plan = three.plan(keys, 0, 0)
    assert acts(plan.steps) == [CloseSlot(three.one, SLOT)]
    assert texts(plan.steps)[-1] == ">>> Case 4: Closing slot 5 on 127.0.0.1:7001"


@pytest.mark.parametrize("keys", [(1, 2, 0), (2, 1, 0)])
def test_a_half_moved_slot_goes_to_the_target_whichever_node_has_more_keys(three, keys):
    three.migrates(three.one, three.two)
    three.imports(three.two, three.one)
    plan = three.plan(*keys)
    assert acts(plan.steps) == opening(three.one, three.two) + finishing(three.one, three.two)
    assert "*** Found keys about slot 5 in non-owner node 127.0.0.1:7002!" in texts(plan.steps)
    assert find_risks(choose_roles(three.holdings(*keys)), 0) == []


def test_stray_keys_follow_the_visible_ones_before_the_slot_changes_hands(three):
    one, two, stray = three.nodes
    three.migrates(one, two)
    three.imports(two, one)
    assert acts(three.plan(1, 1, 9).steps) == [
        *opening(one, two),
        MoveSlot(one, two, SLOT, keys_only=True),
        importing(stray, one),
        GatherKeys(stray, two, SLOT),
        CloseSlot(stray, SLOT),
        *finishing(one, two),
    ]
    (risk,) = find_risks(choose_roles(three.holdings(1, 1, 9)), 0)
    assert risk.startswith("127.0.0.1:7003 has 9 key(s) that clients cannot see.")


def test_without_keys_anywhere_the_first_primary_becomes_the_owner(three: Three) -> None:
    three.one.slots.clear()
    three.imports(three.two, three.one)
    plan = three.plan(0, 0, 0)
    assert acts(plan.steps)[0] == TakeSlot(three.one, SLOT, closes=True)
    assert CloseSlot(three.two, SLOT) in plan.steps


def test_a_slot_that_two_nodes_give_away_is_closed_on_both(three: Three) -> None:
    three.migrates(three.one, three.three)
    three.migrates(three.two, three.three)
    assert acts(three.plan(0, 0, 0).steps) == [CloseSlot(three.one, SLOT), CloseSlot(three.two, SLOT)]


def test_without_primaries_there_is_no_owner_to_choose() -> None:
    assert plan_open_slot(SLOT, []).failure == "[ERR] Can't select a slot owner. Impossible to fix."


def test_stray_keys_of_a_closed_slot_go_to_its_owner(three: Three) -> None:
    one, two, _ = three.nodes
    plan = plan_multiple_owners(SLOT, three.holdings(1, 2, 0))
    assert acts(plan.steps) == [importing(two, one), GatherKeys(two, one, SLOT), CloseSlot(two, SLOT)]


def test_the_owner_with_the_lower_epoch_gives_the_slot_up_first(three: Three) -> None:
    one, two, _ = three.nodes
    two.slots.add(SLOT)
    plan = plan_multiple_owners(SLOT, three.holdings(1, 1, 0))
    assert acts(plan.steps)[0] == Together([ForgetSlot(one, SLOT), *importing(one, two).changes])
    (risk,) = find_risks(choose_roles(three.holdings(1, 1, 0)), 0)
    assert risk.endswith("Writes to 127.0.0.1:7001 may be lost.")


def test_uncovered_slots_by_where_their_keys_are(three: Three) -> None:
    one, two, _ = three.nodes
    for each in three.nodes:
        each.slots.clear()
    uncovered = sort_uncovered(
        {5: three.holdings(0, 0, 0), 6: three.holdings(0, 4, 0), 7: three.holdings(1, 2, 0)}
    )
    assert uncovered.empty == [5]
    assert {slot: held.node for slot, held in uncovered.single.items()} == {6: two}
    assert {slot: [each.node for each in held] for slot, held in uncovered.multiple.items()} == {
        7: [one, two]
    }

    assert [acts(steps) for steps in cover_empty(uncovered.empty, lambda: one)] == [[TakeSlot(one, 5)]]
    (single,) = cover_single(uncovered.single)
    assert (texts(single), acts(single)) == ([">>> Covering slot 6 with 127.0.0.1:7002"], [TakeSlot(two, 6)])
    (multiple,), (moves,) = cover_multiple(uncovered.multiple)
    assert texts(multiple) == [">>> Covering slot 7 moving keys to 127.0.0.1:7002"]
    claim = Together([TakeSlot(one, 7, closes=True), MigrateSlot(one, 7, two)])
    assert acts(multiple) == [claim, importing(two, one, 7)]
    assert moves == finishing(one, two, 7)
