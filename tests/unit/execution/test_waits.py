"""WAIT and WAITAOF, with replicas whose acknowledgements the test sends."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast

import hiredis
import pytest

from pyredis_cluster.execution.interfaces.append_only import AppendOnly
from pyredis_cluster.execution.interfaces.replicas import Replicas
from pyredis_cluster.replication.primary import Replica, ReplicaState
from tests.support.inprocess import Client, Harness


class FakeReplicas(list[Replica]):
    """Replicas that only count how often they were asked for an acknowledgement."""

    asked = 0

    def request_acknowledgements(self) -> None:
        self.asked += 1

    def forget(self, session: object) -> None:
        pass


@pytest.fixture
def harness() -> Harness:
    """A server with two replicas and an AOF. Nothing is acknowledged or synced to disk yet."""
    harness = Harness()
    replicas = FakeReplicas(Replica("10.0.0.2", state=ReplicaState.ONLINE) for _ in range(2))
    harness.state.replicas = cast(Replicas, replicas)
    harness.state.append_only = cast(AppendOnly, SimpleNamespace(is_enabled=True, synced_offset=0))
    return harness


def written(harness: Harness) -> Client:
    """A client whose last write ends at offset 100 of the replication stream."""
    client = harness.connect()
    client.session.write_offset = 100
    return client


def replicas_of(harness: Harness) -> Any:
    return harness.state.replicas


def test_who_wrote_nothing_does_not_wait(harness: Harness) -> None:
    assert harness.run("WAIT 2 0") == 2
    assert harness.run("WAITAOF 1 2 0") == [1, 2]


def test_wait_ends_with_the_last_acknowledgement_that_it_needs(harness: Harness) -> None:
    client, replicas = written(harness), replicas_of(harness)
    client.send("WAIT 2 0")
    assert replicas.asked == 1
    replicas[0].ack_offset = 100
    harness.state.waits.check()
    replicas[1].ack_offset = 99
    harness.state.waits.check()
    assert client.read_all() == []
    replicas[1].ack_offset = 100
    harness.state.waits.check()
    assert client.read_all() == [2]
    harness.state.waits.check()
    assert client.read_all() == []


def test_wait_replies_with_the_last_count_after_its_time(harness: Harness) -> None:
    client = written(harness)
    client.send("WAIT 2 50")
    replicas_of(harness)[1].ack_offset = 100
    harness.state.waits.check()
    harness.advance(49)
    assert client.read_all() == []
    harness.advance(2)
    assert client.read_all() == [1]


def test_replicas_that_still_get_their_data_do_not_count(harness: Harness) -> None:
    client = written(harness)
    for replica in replicas_of(harness):
        replica.ack_offset = 100
    replicas_of(harness)[0].state = ReplicaState.SEND_BULK
    client.send("WAIT 2 10")
    harness.advance(11)
    assert client.read_all() == [1]


def test_nobody_waits_in_a_transaction(harness: Harness) -> None:
    client = written(harness)
    client.send("MULTI")
    client.send("WAIT 2 0")
    client.send("EXEC")
    assert client.read_all()[-1] == [0]


def test_waitaof_wants_the_disks(harness: Harness) -> None:
    client, replicas = written(harness), replicas_of(harness)
    client.send("WAITAOF 1 1 0")
    replicas[0].ack_offset = replicas[1].ack_offset = 100
    replicas[1].aof_offset = 100
    harness.state.waits.check()
    assert client.read_all() == []
    cast(Any, harness.state.append_only).synced_offset = 100
    harness.state.waits.check()
    assert client.read_all() == [[1, 1]]


def test_waitaof_fails_when_the_file_is_turned_off(harness: Harness) -> None:
    client = written(harness)
    client.send("WAITAOF 1 0 0")
    cast(Any, harness.state.append_only).is_enabled = False
    harness.state.waits.check()
    [reply] = client.read_all()
    assert isinstance(reply, hiredis.ReplyError)
    assert str(reply) == "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
