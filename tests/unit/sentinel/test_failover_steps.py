"""The exact conditions and time limits of each step of a failover."""

from __future__ import annotations

import pytest

from pyredis_cluster.sentinel.failover import go_on, promoted, select_replica, start, start_if_needed
from pyredis_cluster.sentinel.instance import (
    COORDINATED_FAILOVER,
    FORCE_FAILOVER,
    O_DOWN,
    PROMOTED,
    RECONF_DONE,
    RECONF_INPROG,
    RECONF_SENT,
    S_DOWN,
    FailoverState,
)
from pyredis_cluster.sentinel.ready import StartScript
from tests.unit.sentinel.bench import logged, sent, types
from tests.unit.sentinel.group import Group

TIMEOUT_MS = 180_000


def selected(flags: int = 0) -> Group:
    """A forced failover that has just selected the first replica."""
    group = Group()
    group.master.flags |= FORCE_FAILOVER | flags
    group.call(start)
    assert types(group.call(go_on))[-2:] == ["+elected-leader", "+failover-state-select-slave"]
    assert types(group.call(go_on)) == ["+selected-slave", "+failover-state-send-slaveof-noone"]
    return group


def reconfiguring(flags: int = 0) -> Group:
    """A failover in which the first replica has just become a master."""
    group = selected(flags)
    assert types(group.call(go_on)) == ["+failover-state-wait-promotion"]
    promoted(group.state, group.replicas[0])
    group.done()
    return group


def test_a_failover_starts_two_timeouts_after_the_last_one() -> None:
    group = Group()
    assert not start_if_needed(group.state, group.master)
    group.master.flags |= O_DOWN
    group.master.failover_start_ms = group.now_ms
    when_s = group.now_ms // 1000 + 360
    assert logged(group.call(start_if_needed)) == [
        f"Next failover delay: I will not start a failover before at {when_s}"
    ]
    group.now_ms += 2 * TIMEOUT_MS - 1
    assert not start_if_needed(group.state, group.master)
    assert group.done() == []
    group.now_ms += 1
    assert start_if_needed(group.state, group.master)
    assert types(group.done()) == ["+new-epoch", "+try-failover"]
    assert group.last.rewrite
    assert 0 <= group.master.failover_start_ms - group.now_ms < 1000
    assert group.call(start_if_needed, 3 * TIMEOUT_MS) == []


@pytest.mark.parametrize(("timeout_ms", "limit_ms"), [(TIMEOUT_MS, 10_000), (3000, 3000)])
def test_an_election_lasts_at_most_ten_seconds(timeout_ms: int, limit_ms: int) -> None:
    group = Group()
    group.master.failover_timeout_ms = timeout_ms
    group.call(start)
    group.now_ms = group.master.failover_start_ms
    assert types(group.call(go_on, limit_ms)) == ["+vote-for-leader"]
    assert types(group.call(go_on, 1)) == ["-failover-abort-not-elected"]


def test_a_sentinel_does_not_lead_if_another_one_has_won() -> None:
    group = Group()
    group.call(start)
    for other in group.others:
        other.leader, other.leader_epoch = group.others[0].name, 1
    assert types(group.call(go_on)) == ["+vote-for-leader"]


def is_first_selected(group: Group) -> bool:
    return select_replica(group.state, group.master) is group.replicas[0]


def test_a_replica_that_is_down_or_disconnected_is_not_selected() -> None:
    group = Group()
    group.replicas[0].flags |= S_DOWN
    group.replicas[1].link.is_disconnected = True
    assert select_replica(group.state, group.master) is group.replicas[2]


def test_a_selected_replica_has_answered_a_ping_within_five_seconds() -> None:
    group = Group()
    group.now_ms += 5000
    assert is_first_selected(group)
    group.now_ms += 1
    assert not is_first_selected(group)


@pytest.mark.parametrize("stalled_ms", [0, 700])
@pytest.mark.parametrize(("flags", "limit_ms"), [(0, 30_000), (S_DOWN, 5000)])
def test_a_selected_replica_has_answered_info_recently(flags: int, limit_ms: int, stalled_ms: int) -> None:
    group = Group()
    group.master.flags |= flags
    group.replicas[0].stalled_since_info_ms = stalled_ms
    group.replicas[0].info_ms -= limit_ms + stalled_ms
    assert is_first_selected(group)
    group.now_ms += 1
    assert not is_first_selected(group)


@pytest.mark.parametrize(("flags", "limit_ms"), [(0, 300_000), (S_DOWN, 307_000)])
def test_a_selected_replica_lost_its_master_at_most_ten_periods_early(flags: int, limit_ms: int) -> None:
    group = Group()
    group.master.flags |= flags
    group.master.s_down_since_ms = group.now_ms - 7000
    group.replicas[0].master_link_down_ms = limit_ms
    assert is_first_selected(group)
    group.replicas[0].master_link_down_ms += 1
    assert not is_first_selected(group)


def test_run_ids_are_compared_without_case_and_a_missing_one_is_last() -> None:
    group = Group()
    group.replicas[1].run_id = b"B" * 40
    group.replicas[2].run_id = b"a" * 40
    assert select_replica(group.state, group.master) is group.replicas[2]


@pytest.mark.parametrize("is_disconnected", [False, True])
def test_a_promotion_is_aborted_after_the_failover_timeout(is_disconnected: bool) -> None:
    group = selected(S_DOWN)
    replica = group.replicas[0]
    replica.link.is_disconnected = is_disconnected
    assert bool(sent(group.call(go_on))) != is_disconnected
    assert group.call(go_on, TIMEOUT_MS) == []
    assert types(group.call(go_on, 1)) == ["-failover-abort-slave-timeout"]
    assert (group.master.flags, replica.flags) == (S_DOWN, 0)
    assert group.master.failover_state == FailoverState.NONE
    assert group.master.promoted is None


def test_a_promotion_is_saved_and_announced_with_the_next_tick() -> None:
    group = reconfiguring()
    assert group.last.rewrite
    assert sent(group.last.steps) == []
    assert "sentinel config-epoch mymaster 1" in group.lines()
    assert b"PUBLISH" in [argv[0] for argv in sent(group.tick(1))]


def test_the_leader_runs_the_reconfig_script_after_the_promotion() -> None:
    group = selected()
    group.master.client_reconfig_script = b"/bin/true"
    promoted(group.state, group.replicas[0])
    [script] = [step for step in group.tick() if isinstance(step, StartScript)]
    assert b" ".join(script.argv) == b"/bin/true mymaster leader start 127.0.0.1 6379 127.0.0.1 6380"


def test_a_coordinated_failover_gives_the_master_the_remaining_time() -> None:
    group = selected(COORDINATED_FAILOVER)
    requests = sent(group.call(go_on, TIMEOUT_MS - 1000))
    assert (b"FAILOVER", b"TO", b"127.0.0.1", b"6380", b"TIMEOUT", b"1000") in requests


def test_a_coordinated_failover_is_aborted_with_less_than_a_second_left() -> None:
    group = selected(COORDINATED_FAILOVER)
    group.master.link.is_disconnected = True
    assert group.call(go_on, TIMEOUT_MS - 1000) == []
    group.master.link.is_disconnected = False
    assert types(group.call(go_on, 1)) == ["-failover-abort-master-timeout"]
    assert group.master.flags == 0


def test_a_coordinated_failover_releases_the_clients_of_both_servers() -> None:
    group = reconfiguring(COORDINATED_FAILOVER)
    assert sent(group.last.steps).count((b"CLIENT", b"UNPAUSE")) == 2


@pytest.mark.parametrize("parallel_syncs", [1, 2])
def test_parallel_syncs_replicas_are_reconfigured_at_once(parallel_syncs: int) -> None:
    group = reconfiguring()
    group.master.parallel_syncs = parallel_syncs
    assert types(group.call(go_on)) == ["+slave-reconf-sent"] * parallel_syncs
    group.replicas[1].flags = RECONF_INPROG
    assert group.call(go_on) == []


def test_a_disconnected_replica_does_not_hold_back_the_next_one() -> None:
    group = reconfiguring()
    group.replicas[1].link.is_disconnected = True
    group.call(go_on)
    assert [replica.flags for replica in group.replicas] == [PROMOTED, 0, RECONF_SENT]


def test_a_replica_has_ten_seconds_to_start_following() -> None:
    group = reconfiguring()
    group.master.parallel_syncs = 3
    group.call(go_on)
    group.replicas[2].flags = RECONF_INPROG
    assert group.call(go_on, 10_000) == []
    assert types(group.call(go_on, 1)) == ["-slave-reconf-sent-timeout", "+slave-reconf-sent"]
    assert group.replicas[1].flags == RECONF_DONE | RECONF_SENT


def test_a_failover_waits_for_no_replica_that_is_down_except_the_promoted_one() -> None:
    group = reconfiguring()
    group.replicas[0].flags |= S_DOWN
    group.replicas[1].flags = RECONF_DONE
    group.replicas[2].flags = S_DOWN
    assert "+failover-end" not in types(group.call(go_on))
    group.replicas[0].flags &= ~S_DOWN
    assert types(group.call(go_on)) == ["+failover-end"]


@pytest.mark.parametrize(
    ("flags", "is_disconnected", "events"),
    [(0, False, ["+slave-reconf-sent-be"]), (0, True, []), (RECONF_DONE, False, [])],
)
def test_the_remaining_replicas_are_told_after_the_timeout(
    flags: int, is_disconnected: bool, events: list[str]
) -> None:
    group = reconfiguring()
    group.replicas[2].flags = flags
    group.replicas[2].link.is_disconnected = is_disconnected
    group.call(go_on)
    assert group.call(go_on, TIMEOUT_MS) == []
    assert types(group.call(go_on, 1)) == ["+failover-end-for-timeout", "+failover-end", *events]
