"""When a node takes a new config epoch without an election, and when it saves epochs."""

from __future__ import annotations

import pytest

from pyredis_cluster.cluster.epochs import bump_without_consensus, note_epochs, resolve_collision
from pyredis_cluster.cluster.roles import become_replica_of
from tests.unit.cluster.bench import A, Bench

LOWEST, HIGHEST = "0" * 40, "f" * 40


@pytest.mark.parametrize(("mine", "current", "expected"), [(0, 0, 1), (1, 1, 1), (1, 2, 3), (2, 2, 2)])
def test_an_epoch_is_bumped_if_it_is_zero_or_not_the_highest(mine: int, current: int, expected: int) -> None:
    bench = Bench()
    bench.state.myself.config_epoch = mine
    bench.state.current_epoch = current
    assert bump_without_consensus(bench.state) == (expected != mine)
    assert bench.state.myself.config_epoch == expected
    assert bench.ready().fsync == (expected != mine)


@pytest.mark.parametrize(("node_id", "epoch", "expected"), [(HIGHEST, 0, 1), (LOWEST, 0, 0), (HIGHEST, 1, 0)])
def test_the_lower_id_resolves_a_collision(node_id: str, epoch: int, expected: int) -> None:
    bench = Bench()
    resolve_collision(bench.state, bench.peer(node_id, epoch=epoch))
    assert bench.state.myself.config_epoch == expected
    assert bench.ready().fsync == (expected == 1)


def test_only_two_primaries_collide() -> None:
    bench = Bench()
    primary = bench.peer(HIGHEST)
    resolve_collision(bench.state, bench.peer("f" * 39 + "e", primary=HIGHEST))
    become_replica_of(bench.state, primary)
    resolve_collision(bench.state, primary)
    assert bench.state.current_epoch == 0


@pytest.mark.parametrize(("announced", "expected"), [(2, 3), (3, 3), (4, 4)])
def test_only_a_higher_epoch_is_adopted_and_saved(announced: int, expected: int) -> None:
    bench = Bench()
    primary = bench.peer(A, epoch=3)
    bench.state.current_epoch = 3
    become_replica_of(bench.state, primary)
    bench.ready()
    note_epochs(bench.state, primary, announced, announced)
    assert (bench.state.current_epoch, primary.config_epoch) == (expected, expected)
    assert bench.ready().fsync == (announced == 4)
