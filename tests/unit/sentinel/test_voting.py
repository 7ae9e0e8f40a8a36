"""A sentinel votes only once per epoch, and saves its vote before sending it."""

from __future__ import annotations

import pytest

from pyredis_cluster.sentinel import describe
from pyredis_cluster.sentinel.instance import FAILOVER_IN_PROGRESS, FailoverState
from pyredis_cluster.sentinel.voting import leader, raise_epoch, vote
from tests.unit.sentinel.bench import MY_ID, OTHER_ID, Bench, told
from tests.unit.sentinel.group import Group

THIRD_ID = b"c" * 40


def ask(bench: Bench, epoch: int, candidate: bytes = OTHER_ID, ip: bytes = b"127.0.0.1") -> list[object]:
    return describe.is_master_down(bench.state, ip, b"6379", b"%d" % epoch, candidate)


def test_the_first_who_asks_gets_the_vote_of_an_epoch() -> None:
    bench = Bench()
    assert ask(bench, 1) == [0, OTHER_ID, 1]
    assert told(bench.done()) == [("+new-epoch", "1"), ("+vote-for-leader", f"{OTHER_ID.decode()} 1")]
    assert bench.last.rewrite
    assert "sentinel leader-epoch mymaster 1" in bench.lines()
    saves = bench.saves
    assert ask(bench, 1, THIRD_ID) == [0, OTHER_ID, 1]
    assert not bench.done()
    assert bench.saves == saves
    assert ask(bench, 2, THIRD_ID) == [0, THIRD_ID, 2]
    assert ask(bench, 1) == [0, THIRD_ID, 2]


def test_no_vote_for_an_epoch_that_is_over() -> None:
    bench = Bench("sentinel current-epoch 5")
    assert ask(bench, 4) == [0, b"*", 0]
    assert not bench.done()


def test_a_question_without_candidate_is_no_request_for_a_vote() -> None:
    bench = Bench()
    assert ask(bench, 9, b"*") == [0, b"*", 0]
    assert "sentinel current-epoch 0" in bench.lines()


def test_nobody_votes_about_a_master_that_is_not_known() -> None:
    bench = Bench()
    assert ask(bench, 1, ip=b"127.0.0.9") == [0, b"*", 0]
    assert ask(bench, 1, ip=b"no address") == [0, b"*", 0]


@pytest.mark.parametrize("epoch", [-1, -(2**63)])
def test_an_epoch_below_none_is_none(epoch: int) -> None:
    bench = Bench()
    assert ask(bench, epoch) == [0, b"*", 0]
    assert not bench.done()


def test_a_vote_is_not_given_again_after_a_restart() -> None:
    bench = Bench()
    ask(bench, 1)
    again = Bench(*bench.lines()[2:])
    assert ask(again, 1, THIRD_ID) == [0, b"*", 1]
    assert ask(again, 2, THIRD_ID) == [0, THIRD_ID, 2]


def test_who_voted_for_another_waits_before_it_tries_itself() -> None:
    bench = Bench(
        "sentinel down-after-milliseconds mymaster 1000", monitor="sentinel monitor mymaster 127.0.0.1 6379 1"
    )
    ask(bench, 1)
    bench.run(30_000)
    assert "+odown" in [type for type, _ in told(bench.steps)]
    assert "+try-failover" not in [type for type, _ in told(bench.steps)]
    own = Bench(
        "sentinel down-after-milliseconds mymaster 1000", monitor="sentinel monitor mymaster 127.0.0.1 6379 1"
    )
    ask(own, 1, MY_ID)
    own.run(30_000)
    assert "+try-failover" in [type for type, _ in told(own.steps)]


def test_down_is_told_but_not_while_tilted() -> None:
    bench = Bench("sentinel down-after-milliseconds mymaster 1000")
    bench.run(1500)
    assert ask(bench, 0, b"*") == [1, b"*", 0]
    bench.tick(3000)
    assert ask(bench, 0, b"*") == [0, b"*", 0]


def test_the_refusals() -> None:
    bench = Bench()
    wrong = "ERR value is not an integer or out of range"
    assert bench.refused(describe.is_master_down, b"127.0.0.1", b"x", b"0", b"*") == wrong
    assert bench.refused(describe.is_master_down, b"127.0.0.1", b"1", b"18446744073709551615", b"*") == wrong


def test_a_vote_follows_the_most_common_one() -> None:
    bench = Bench(
        "sentinel down-after-milliseconds mymaster 1000",
        *[
            f"sentinel known-sentinel mymaster 127.0.0.1 {26380 + at} {name * 40}"
            for at, name in enumerate("bcde")
        ],
        monitor="sentinel monitor mymaster 127.0.0.1 6379 1",
    )
    state = bench.core.state
    master = state.masters[b"mymaster"]
    bench.run(1100)
    assert state.current_epoch == 1
    # This sentinel voted for itself in epoch 1. In epoch 2, others vote first, so it joins their majority.
    assert master.leader == MY_ID
    master.failover_epoch = state.current_epoch = 2
    for name, choice in ((b"b", b"x"), (b"c", b"d"), (b"d", b"d")):
        master.sentinels[name * 40].leader = choice * 40
        master.sentinels[name * 40].leader_epoch = 2
        master.sentinels[name * 40].last_opinion_ms = bench.now_ms
    steps = bench.tick()
    assert ("+vote-for-leader", f"{'d' * 40} 2") in told(steps)


def test_who_voted_in_a_newer_epoch_does_not_lead_an_older_one() -> None:
    bench = Bench(
        "sentinel down-after-milliseconds mymaster 1000", monitor="sentinel monitor mymaster 127.0.0.1 6379 1"
    )
    failing = bench.state.masters[b"mymaster"]
    bench.run(1000)
    failing.flags |= FAILOVER_IN_PROGRESS
    failing.failover_state, failing.failover_epoch = FailoverState.WAIT_START, 1
    ask(bench, 2)
    bench.done()
    assert "+elected-leader" not in [type for type, _ in told(bench.tick())]
    assert failing.failover_state == FailoverState.WAIT_START


@pytest.mark.parametrize(
    ("sentinels", "quorum", "needed"),
    [(2, 1, 2), (3, 1, 2), (3, 3, 3), (4, 2, 3), (4, 4, 4), (5, 2, 3), (6, 2, 4)],
)
def test_a_leader_needs_the_majority_and_the_quorum(sentinels: int, quorum: int, needed: int) -> None:
    group = Group(sentinels, quorum)
    for other in group.others[: needed - 1]:
        assert leader(group.state, group.master, 1) is None
        other.leader, other.leader_epoch = MY_ID, 1
    assert leader(group.state, group.master, 1) == MY_ID


def test_votes_of_an_earlier_epoch_do_not_count() -> None:
    group = Group()
    group.state.current_epoch = 2
    for other in group.others:
        other.leader, other.leader_epoch = MY_ID, 1
    assert leader(group.state, group.master, 2) is None


def test_the_own_vote_counts_only_in_its_epoch() -> None:
    group = Group(1, 1)
    vote(group.state, group.master, 2, MY_ID)
    assert leader(group.state, group.master, 1) is None


def test_a_new_epoch_and_a_later_vote_in_it_are_both_saved() -> None:
    group = Group()
    raise_epoch(group.state, 1, group.master)
    group.done()
    assert group.last.rewrite
    ask(group, 1)
    group.done()
    assert group.last.rewrite


def test_a_vote_for_another_sentinel_counts_as_a_failover_within_the_next_second() -> None:
    group = Group()
    ask(group, 1)
    assert 0 <= group.master.failover_start_ms - group.now_ms < 1000


def test_the_highest_epoch_gets_a_vote() -> None:
    assert ask(Bench(), 2**63 - 1) == [0, OTHER_ID, 2**63 - 1]
