"""`fix` moves a slot back to its source if the target has reached `maxmemory`."""

import itertools

import pytest

from pyredis_cluster.admin.moving_back import can_serve
from tests.repairs.states import IMPORTING, State
from tests.repairs.test_states import (
    HALF_MOVED,
    IS_EXHAUSTIVE,
    TARGET_FAILED_OVER,
    VERSIONS,
    Killed,
    kill_after,
)
from tests.repairs.trial import Trial, is_change
from tests.repairs.trios import real_trio, simulated_trio
from tests.unit.admin.nodes import node

NOTHING_MOVED = State(1, (1, IMPORTING, None), (0,), False)
WITH_DUPLICATES = State(1, (1, IMPORTING, None), (0, 1), True)
WITH_STRAYS = State(1, (1, IMPORTING, IMPORTING), (0, 1, 2), False)
STATES = [HALF_MOVED, NOTHING_MOVED, TARGET_FAILED_OVER, WITH_DUPLICATES, WITH_STRAYS]


def limit_memory(trio, nodes, maxmemory):
    for each in nodes:
        trio.call(each, "CONFIG", "SET", "maxmemory", maxmemory)


def stage_with_full_target(trio, state, key_count):
    limit_memory(trio, [1], 0)
    trial = Trial(trio, state, key_count)
    trial.client.accepts_outages = True
    limit_memory(trio, [1], 1)
    return trial


def fix_under_traffic(trio, state):
    trial = stage_with_full_target(trio, state, key_count=70)

    def before_send(requests):
        if is_change(requests):
            trio.gossip()
        trial.client.take_turn()

    trial.fix(before_send)
    assert "is out of memory" in trial.console.text
    assert trio.call(1, "DBSIZE") == 0
    if not state.has_duplicates:
        assert len(trial.client.outage_turns) == 1
    trial.verify()


@pytest.mark.parametrize("state", STATES, ids=str)
@pytest.mark.parametrize(
    "version", ["redis-7.2", *[pytest.param(v, marks=pytest.mark.level(3)) for v in VERSIONS[1:]]]
)
def test_clients_keep_their_keys_while_the_slot_moves_back(version, state):
    with simulated_trio(version) as trio:
        fix_under_traffic(trio, state)


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("version", VERSIONS)
def test_clients_keep_their_keys_on_real_servers(version):
    with real_trio(version) as trio:
        for state in STATES if IS_EXHAUSTIVE else [HALF_MOVED]:
            fix_under_traffic(trio, state)


@pytest.mark.level(3)
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("target_serves", [True, False])
def test_a_killed_move_back_is_completed_by_the_next_fix(version, target_serves, monkeypatch):
    monkeypatch.setattr("pyredis_cluster.admin.fixing.can_serve", lambda *nodes, **facts: target_serves)
    with simulated_trio(version) as trio:
        for change_count in itertools.count(1):
            trial = stage_with_full_target(trio, HALF_MOVED, key_count=3)
            try:
                trial.fix(kill_after(change_count))
            except Killed:
                trio.gossip()
                trial.client.take_turn()
                trial.fix()
                trial.verify()
            else:
                break


@pytest.mark.parametrize("state", [HALF_MOVED, WITH_DUPLICATES], ids=str)
def test_all_keys_stay_readable_if_both_nodes_are_full(state):
    with simulated_trio("redis-7.2") as trio:
        trial = Trial(trio, state, key_count=3)
        limit_memory(trio, [0, 1], 1)
        assert not trial.try_fix()
        assert "Raise its maxmemory or delete keys, and run fix again." in trial.console.text
        trio.gossip()
        trial.client.read_all()
        limit_memory(trio, [0, 1], 0)
        trial.fix()
        trial.verify()


@pytest.mark.level(1)
@pytest.mark.parametrize(
    ("owner_slots", "target_slots", "serves"), [([5, 6], [7], True), ([5], [7], False), ([5, 6], [], False)]
)
def test_no_shard_loses_its_last_slot(owner_slots, target_slots, serves):
    owner, target = node(1, owner_slots), node(2, target_slots)
    assert can_serve(owner, target, has_duplicates=False, delays_setslot=False) is serves
