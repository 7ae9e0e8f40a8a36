"""`fix` keeps what clients see, in each state of a slot. PYREDIS_TEST_REPAIRS=all tries all states."""

import itertools
import os
from random import Random

import pytest

from tests.repairs.states import IMPORTING, State, all_states
from tests.repairs.trial import WARNING, Trial, is_change
from tests.repairs.trios import real_trio, simulated_trio

VERSIONS = ["redis-7.2", "redis-8.8", "valkey-9.1"]
HALF_MOVED = State(1, (1, IMPORTING, None), (0, 1), False)
TARGET_FAILED_OVER = State(1, (2, None, None), (0, 1), False)
SOURCE_FAILED_OVER = State(1, (None, IMPORTING, None), (0, 1), True)
UNCOVERED = State(0, (None, None, None), (0, 1, 2), True)
TYPICAL = [HALF_MOVED, TARGET_FAILED_OVER, SOURCE_FAILED_OVER, UNCOVERED]
STATES = all_states()
# On real servers, gossip removes a second owner at a moment that the test cannot choose.
LASTING = [state for state in STATES if state.owner_count < 2 and state not in TYPICAL]
IS_EXHAUSTIVE = os.environ.get("PYREDIS_TEST_REPAIRS") == "all"


class Killed(BaseException):
    """Ends the tool, as a signal would."""


def fix_under_traffic(trio, state, *, gossips):
    """A client writes and deletes before each request. With `gossips`, nodes exchange news after changes."""
    trial = Trial(trio, state, key_count=70)

    def before_send(requests):
        if len(requests) > 500:  # One of the many batches of a search through all slots
            return
        if gossips and is_change(requests):
            trio.gossip()
        trial.client.take_turn()

    trial.fix(before_send)
    trial.verify()
    return trial


def kill_after(change_count):
    """Return a `before_send` that kills the tool at its first write after so many changes."""
    changes = []

    def before_send(requests):
        if len(changes) == change_count:
            raise Killed
        if is_change(requests):
            changes.append(requests)

    return before_send


def fix_after_kill(trio, state, change_count):
    """Kill `fix` after so many changes, and run it again. Return False if it ended before."""
    trial = Trial(trio, state, key_count=3)
    was_killed = False
    try:
        trial.fix(kill_after(change_count))
    except Killed:
        was_killed = True
        trio.gossip()
        trial.client.read_all()
        trial.client.take_turn()
        trial.fix()
    trial.verify()
    return was_killed


def check_state(trio, state):
    if state.is_chain:
        trial = Trial(trio, state, key_count=3)
        trial.fix()
        trial.verify()
        assert trial.was_warned
        return
    trial = fix_under_traffic(trio, state, gossips=False)
    if state.owner_count < 2:
        assert trial.client.resurrected or not trial.was_warned, f"a needless warning:\n{trial.console.text}"
        fix_under_traffic(trio, state, gossips=True)
    # A kill after a request that only reads leaves the same state as a kill before it.
    for change_count in itertools.count(1):
        if not fix_after_kill(trio, state, change_count):
            break


@pytest.mark.parametrize("state", TYPICAL, ids=str)
def test_typical_states(state):
    with simulated_trio("redis-8.8") as trio:
        fix_under_traffic(trio, state, gossips=True)
        assert fix_after_kill(trio, state, change_count=1)


def test_check_warns_before_an_unsafe_repair():
    with simulated_trio("redis-7.2") as trio:
        for state, is_unsafe in ((HALF_MOVED, False), (SOURCE_FAILED_OVER, True)):
            trial = Trial(trio, state, key_count=3)
            assert not trial.check()
            assert (WARNING in trial.console.text) == is_unsafe


def simulated_cases():
    for version in VERSIONS:
        is_complete = IS_EXHAUSTIVE and version == "redis-7.2"
        states = STATES if is_complete else Random(version).sample(STATES, 60 if IS_EXHAUSTIVE else 6)
        yield from ((version, state) for state in states)


@pytest.mark.level(3)
@pytest.mark.parametrize(("version", "state"), list(simulated_cases()), ids=str)
def test_our_nodes(version, state, monkeypatch):
    # With 16,384 slots, most of the time would go into reading and printing the other slots.
    monkeypatch.setattr("pyredis_cluster.admin.topology.SLOT_COUNT", 50)
    monkeypatch.setattr("pyredis_cluster.admin.checking.SLOT_COUNT", 50)
    with simulated_trio(version, slot_count=50) as trio:
        check_state(trio, state)


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("state", TYPICAL + Random(1).sample(LASTING, 12 if IS_EXHAUSTIVE else 1), ids=str)
def test_real_servers(version, state):
    with real_trio(version) as trio:
        check_state(trio, state)
