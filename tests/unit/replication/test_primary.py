"""What a primary decides about its replicas: partial or full sync, and which of them share a snapshot."""

from __future__ import annotations

import pytest

from pyredis_cluster.replication.backlog import Backlog
from pyredis_cluster.replication.primary import (
    History,
    Replica,
    ReplicaState,
    SyncSettings,
    acknowledged,
    good_replicas,
    on_disk,
    ready_to_sync,
    refusal_to_resume,
)

OWN, OLD, OTHER = "a" * 40, "b" * 40, "c" * 40
NAME = "10.0.0.1:6380"


def history(*, has_backlog: bool = True) -> History:
    """A primary's stream of 100 bytes, the last 50 in the backlog. Its former id is valid up to byte 60."""
    backlog = None
    if has_backlog:
        backlog = Backlog(1000, 50)
        backlog.append(b"x" * 50)
    return History(OWN, OLD, 61, 100, backlog)


@pytest.mark.parametrize(
    ("replid", "offset"), [(OWN, 51), (OWN, 80), (OWN, 101), (OWN.upper(), 101), (OLD, 51), (OLD, 61)]
)
def test_a_partial_sync_is_accepted_if_the_backlog_has_the_offset(replid: str, offset: int) -> None:
    assert refusal_to_resume(history(), replid, offset, NAME) is None


@pytest.mark.parametrize(
    ("replid", "offset", "notice"),
    [
        (
            OTHER,
            80,
            "Partial resynchronization not accepted: Replication ID mismatch (Replica asked for "
            f"'{OTHER}', my replication IDs are '{OWN}' and '{OLD}')",
        ),
        (
            OLD,
            62,
            "Partial resynchronization not accepted: Requested offset for second ID was 62, but I can reply "
            "up to 61",
        ),
        ("?", -1, f"Full resync requested by replica {NAME}"),
        ("?x", 80, f"Full resync requested by replica {NAME}"),
        (
            OWN,
            50,
            f"Unable to partial resync with replica {NAME} for lack of backlog (Replica request was: 50).",
        ),
        (
            OLD,
            7,
            f"Unable to partial resync with replica {NAME} for lack of backlog (Replica request was: 7).",
        ),
    ],
)
def test_a_partial_sync_is_refused_for_an_unknown_id_or_offset(replid: str, offset: int, notice: str) -> None:
    refusal = refusal_to_resume(history(), replid, offset, NAME)
    assert refusal is not None
    assert (refusal.notice, refusal.warning) == (notice, None)


def test_an_offset_beyond_the_primarys_causes_a_warning() -> None:
    refusal = refusal_to_resume(history(), OWN, 102, NAME)
    assert refusal is not None
    assert refusal.warning == (
        f"Warning: replica {NAME} tried to PSYNC with an offset that is greater than the master replication "
        "offset."
    )


def test_a_partial_sync_is_refused_without_a_backlog() -> None:
    refusal = refusal_to_resume(history(has_backlog=False), OWN, 101, NAME)
    assert refusal is not None
    assert "for lack of backlog" in refusal.notice


def online(ack_offset: int, *, aof_offset: int = 0, ack_time_ms: int = 0) -> Replica:
    replica = Replica("10.0.0.1", state=ReplicaState.ONLINE)
    replica.acknowledge(ack_offset, aof_offset, ack_time_ms)
    return replica


def test_only_online_replicas_count_as_having_acknowledged_an_offset() -> None:
    waiting = Replica("10.0.0.2", state=ReplicaState.WAIT_BGSAVE_END, ack_offset=500, aof_offset=500)
    replicas = [online(10, aof_offset=10), online(20), waiting]
    assert [acknowledged(replicas, offset) for offset in (0, 10, 11, 20, 21)] == [2, 2, 1, 1, 0]
    assert [on_disk(replicas, offset) for offset in (0, 10, 11)] == [2, 1, 0]


def test_acknowledgements_never_go_back() -> None:
    replica = online(20, aof_offset=15, ack_time_ms=1000)
    replica.acknowledge(10, 5, 2000)
    assert (replica.ack_offset, replica.aof_offset, replica.ack_time_ms) == (20, 15, 2000)
    replica.acknowledge(30, None, 3000)
    assert (replica.ack_offset, replica.aof_offset) == (30, 15)


def test_a_replica_is_good_only_if_its_last_acknowledgement_is_recent() -> None:
    replicas = [online(1, ack_time_ms=1000), online(1, ack_time_ms=8000), Replica("10.0.0.3")]
    assert good_replicas(replicas, 10, 9000) == 2
    assert good_replicas(replicas, 7, 9000) == 1
    assert good_replicas(replicas, 0, 9000) == 0
    assert replicas[0].lag_s(9000) == 8
    assert replicas[2].lag_s(9000) == 0


def waiting(since_ms: int) -> Replica:
    return Replica("10.0.0.1", state=ReplicaState.WAIT_BGSAVE_START, since_ms=since_ms)


def test_a_diskless_sync_waits_for_more_replicas_until_its_delay_has_passed() -> None:
    settings = SyncSettings(diskless=True, delay_s=5, max_replicas=0)
    replicas = [waiting(1000), waiting(4000), online(1)]
    assert ready_to_sync(replicas, settings, 5900) == []
    assert ready_to_sync(replicas, settings, 6000) == replicas[:2]
    assert ready_to_sync([online(1)], settings, 99_000) == []


def test_a_diskless_sync_starts_early_once_the_maximum_of_replicas_waits() -> None:
    settings = SyncSettings(diskless=True, delay_s=60, max_replicas=2)
    assert ready_to_sync([waiting(0)], settings, 1000) == []
    assert len(ready_to_sync([waiting(0), waiting(900)], settings, 1000)) == 2


def test_a_sync_through_a_file_starts_without_delay() -> None:
    settings = SyncSettings(diskless=False, delay_s=60, max_replicas=0)
    assert len(ready_to_sync([waiting(1000)], settings, 1000)) == 1


def test_the_stream_is_kept_from_the_snapshot_on() -> None:
    assert not waiting(0).needs_stream
    replica = waiting(0)
    replica.begin_full_sync(77)
    assert replica.needs_stream
    assert not replica.takes_stream
    assert replica.sent_offset == replica.initial_offset == 77
    replica.come_online(1000, starts_on_ack=True)
    assert replica.is_online
    assert not replica.takes_stream
    replica.starts_on_ack = False
    assert replica.takes_stream


def test_an_rdb_only_replica_needs_no_replication_stream() -> None:
    replica = waiting(0)
    replica.wants_only_data = True
    replica.begin_full_sync(77)
    assert not replica.needs_stream


def saved_for(*, eof: bool = False, new_id: bool = False, only_data: bool = False) -> Replica:
    return Replica(
        "10.0.0.1",
        takes_eof_mark=eof,
        takes_new_id=new_id,
        wants_only_data=only_data,
        state=ReplicaState.WAIT_BGSAVE_END,
    )


def test_a_replica_shares_a_snapshot_only_if_it_supports_its_format() -> None:
    plain, able = saved_for(), saved_for(eof=True, new_id=True)
    assert able.accepts_snapshot_of(plain)
    assert not plain.accepts_snapshot_of(able)
    assert not plain.accepts_snapshot_of(waiting(0))
    assert not plain.accepts_snapshot_of(saved_for(only_data=True))
    assert saved_for(only_data=True).accepts_snapshot_of(saved_for(only_data=True))
    assert saved_for(only_data=True).accepts_snapshot_of(plain)


def test_a_replica_is_named_by_its_announced_address_and_port() -> None:
    replica = Replica("10.0.0.1")
    assert replica.name == "10.0.0.1:<unknown-replica-port>"
    replica.listening_port = 6380
    assert replica.name == "10.0.0.1:6380"
    replica.ip_address = "2001:db8::1"
    assert replica.name == "[2001:db8::1]:6380"
    assert replica.shown_host == "2001:db8::1"


def test_replica_states_have_the_names_that_redis_shows() -> None:
    assert [state.shown for state in ReplicaState] == ["wait_bgsave", "wait_bgsave", "send_bulk", "online"]
    assert Replica("h").shown_state == ""


def test_lag_counts_whole_seconds_from_coming_online_and_may_equal_the_limit() -> None:
    replica = waiting(0)
    replica.come_online(1900)
    assert replica.takes_stream
    assert replica.lag_s(11_999) == 10
    assert good_replicas([replica], 10, 11_999) == 1
    assert good_replicas([replica], 10, 12_000) == 0


def test_the_timeout_of_the_transfer_ends_when_a_replica_comes_online() -> None:
    replica = Replica("10.0.0.1", stuck_since_ms=500)
    replica.come_online(1000)
    assert replica.stuck_since_ms == 0


def test_skipped_time_does_not_count_for_timeouts() -> None:
    replica = Replica("10.0.0.1", ack_time_ms=1000, stuck_since_ms=2000)
    replica.clock_moved(9000, 5000)
    assert (replica.ack_time_ms, replica.stuck_since_ms) == (6000, 7000)


def test_the_delay_of_a_diskless_sync_counts_whole_seconds() -> None:
    assert ready_to_sync([waiting(1900)], SyncSettings(diskless=True, delay_s=5, max_replicas=0), 6000)


def test_a_limit_of_one_replica_ends_the_delay() -> None:
    assert ready_to_sync([waiting(0)], SyncSettings(diskless=True, delay_s=5, max_replicas=1), 0)
