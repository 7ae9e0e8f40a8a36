"""States in which a cluster is down or does not fail over, for any kind of nodes.

Each scenario brings a new cluster into a state, and checks the reason. The nodes have numbers: 0 to 2 are the
primaries, and 3 to 5 their replicas.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from typing import Protocol

from pyredis_cluster.diagnosis.reason import Reason

NODE_TIMEOUT_MS = 1000
VOTE_REQUEST = 5


class Stage(Protocol):
    """A cluster of three primaries with a replica each."""

    def name(self, number: int) -> str: ...
    def node_id(self, number: int) -> str: ...
    def kill(self, number: int) -> None: ...
    async def start(self, number: int) -> None: ...
    async def call(self, number: int, *words: str | int) -> str: ...
    async def sleep(self, seconds: float) -> None: ...
    def reason(self) -> Reason: ...


Scenario = Callable[[Stage], Awaitable[None]]
SCENARIOS: list[Scenario] = []


def scenario(function: Scenario) -> Scenario:
    SCENARIOS.append(function)
    return function


async def expect(stage: Stage, code: str, text: str) -> None:
    """Wait for this reason. In `text`, `{0}` is the address of node 0."""
    wanted = (code, re.sub(r"\{(\d)\}", lambda match: stage.name(int(match[1])), text))
    for _ in range(300):
        reason = stage.reason()
        if (reason.code, reason.text) == wanted:
            return
        await stage.sleep(0.05)
    raise AssertionError(f"{reason!r} instead of {wanted}")


async def expect_no_failover(stage: Stage, code: str, text: str) -> None:
    """Wait for this reason, and check that it is true: it still holds when a failover would be over."""
    await expect(stage, code, text)
    await stage.sleep(3 * NODE_TIMEOUT_MS / 1000)
    await expect(stage, code, text)


async def everywhere(stage: Stage, *words: str | int, among: range = range(6)) -> None:
    for number in among:
        assert await stage.call(number, *words) == "OK"


@scenario
async def two_of_three_primaries_are_dead(stage: Stage) -> None:
    # On a slow machine, the data of the replicas would get too old for a failover meanwhile.
    await everywhere(stage, "CONFIG", "SET", "cluster-replica-validity-factor", 0)
    stage.kill(0)
    stage.kill(1)
    await expect_no_failover(
        stage, "no-majority", "No failover: 1 of 3 primaries can vote, and 2 are needed."
    )
    assert await stage.call(3, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK"  # the remedy
    await expect(stage, "node-missing", "All slots are served, but {0} and {1} are down.")


@scenario
async def all_primaries_are_dead(stage: Stage) -> None:
    for number in range(3):
        stage.kill(number)
    await expect_no_failover(
        stage, "no-majority", "No failover: 0 of 3 primaries can vote, and 2 are needed."
    )


@scenario
async def the_replica_is_dead_too(stage: Stage) -> None:
    stage.kill(3)
    stage.kill(0)
    await expect_no_failover(
        stage, "replica-missing", "No failover: {0} is down, and its replica {3} is down."
    )


@scenario
async def there_is_no_replica(stage: Stage) -> None:
    stage.kill(3)
    for number in (0, 1, 2, 4, 5):
        await stage.call(number, "CLUSTER", "FORGET", stage.node_id(3))
    await expect(stage, "ok", "All 16384 slots are served, but {0} has no replica.")
    stage.kill(0)
    await expect_no_failover(stage, "no-replica", "No failover: {0} is down, and has no replica.")


@scenario
async def the_source_of_a_moving_slot_is_replaced(stage: Stage) -> None:
    await stage.call(1, "CLUSTER", "SETSLOT", 7, "IMPORTING", stage.node_id(0))
    stage.kill(0)
    text = "{1} refuses clients: it imports slot 7 from {0}, and has missed that {3} took over."
    await expect(stage, "orphaned-import", text)
    assert await stage.call(1, "CLUSTER", "SETSLOT", 7, "NODE", stage.node_id(3)) == "OK"  # the remedy
    await expect(stage, "open-slot", "Slot 7 is moving from {0} to {1}.")


@scenario
async def the_replica_may_not_take_over(stage: Stage) -> None:
    await stage.call(3, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
    stage.kill(0)
    text = "No failover: {0} is down, and its replica {3} has cluster-replica-no-failover set."
    await expect_no_failover(stage, "failover-off", text)
    assert await stage.call(3, "CLUSTER", "FAILOVER", "FORCE") == "OK"  # the remedy
    await expect(stage, "node-missing", "All slots are served, but {0} is down.")


@scenario
async def the_replica_has_restarted_meanwhile(stage: Stage) -> None:
    stage.kill(3)
    stage.kill(0)
    await stage.start(3)
    text = "No failover: {0} is down, and its replica {3} has not been in sync with it since its own start."
    await expect_no_failover(stage, "never-synced", text)


@scenario
async def the_data_of_the_replica_is_too_old(stage: Stage) -> None:
    for pair in (("validity-factor", 1), ("no-failover", "yes")):
        await stage.call(3, "CONFIG", "SET", f"cluster-replica-{pair[0]}", pair[1])
    await stage.call(3, "CONFIG", "SET", "repl-ping-replica-period", 1)
    stage.kill(0)
    await stage.sleep(4.5)
    await stage.call(3, "CONFIG", "SET", "cluster-replica-no-failover", "no")
    text = (
        "No failover: {0} is down, and its replica {3} has had no data from it for more than 3 s"
        " (cluster-replica-validity-factor)."
    )
    await expect_no_failover(stage, "data-too-old", text)


@scenario
async def the_timeout_has_not_passed(stage: Stage) -> None:
    await everywhere(stage, "CONFIG", "SET", "cluster-node-timeout", 600_000)
    stage.kill(0)
    text = "{0} is down. The other nodes suspect it after a silence of 600 s (cluster-node-timeout)."
    await expect(stage, "waiting", text)


@scenario
async def only_one_primary_suspects(stage: Stage) -> None:
    await stage.call(2, "CONFIG", "SET", "cluster-node-timeout", 600_000)
    stage.kill(0)
    text = "{0} is suspected by 1 of 3 primaries. It counts as failed once 2 have told each other."
    await expect_no_failover(stage, "suspected", text)


@scenario
async def the_election_is_under_way(stage: Stage) -> None:
    # An election takes less than a second, which polling may miss. So the voters ignore it at first.
    await everywhere(stage, "DEBUG", "DROP-CLUSTER-PACKET-FILTER", VOTE_REQUEST, among=range(1, 3))
    stage.kill(0)
    await expect(
        stage, "election", "{0} has failed. {3} stands for election, and the winner needs 2 of 3 votes."
    )
    await everywhere(stage, "DEBUG", "DROP-CLUSTER-PACKET-FILTER", -1, among=range(1, 3))
    await expect(stage, "node-missing", "All slots are served, but {0} is down.")


@scenario
async def the_primary_is_back_before_it_was_replaced(stage: Stage) -> None:
    await stage.call(3, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
    stage.kill(0)
    for number in range(1, 6):
        while "cluster_slots_fail:0" in await stage.call(number, "CLUSTER", "INFO"):
            await stage.sleep(0.05)
    await everywhere(stage, "CONFIG", "SET", "cluster-node-timeout", 600_000, among=range(1, 6))
    await stage.start(0)
    text = (
        "{0} answers again, but stays marked as failed for two node timeouts,"
        " so that a replica can take over."
    )
    await expect(stage, "returning", text)


@scenario
async def the_primary_has_just_started(stage: Stage) -> None:
    await everywhere(stage, "CONFIG", "SET", "cluster-node-timeout", 600_000)
    stage.kill(0)
    await stage.start(0)
    text = (
        "{0} refuses clients for a few seconds: after a start or a partition, a primary first waits for news"
    )
    await expect(stage, "rejoining", text + " of a failover.")


@scenario
async def the_primary_is_back_with_another_id(stage: Stage) -> None:
    await everywhere(stage, "CONFIG", "SET", "cluster-node-timeout", 600_000)
    await stage.call(0, "FLUSHALL")
    await stage.call(0, "CLUSTER", "RESET", "HARD")
    stage.kill(0)
    await stage.start(0)
    for number in range(1, 6):
        while "noaddr" not in await stage.call(number, "CLUSTER", "NODES"):
            await stage.sleep(0.05)
    await everywhere(stage, "CONFIG", "SET", "cluster-node-timeout", NODE_TIMEOUT_MS)
    text = (
        "No failover: the primary of slots 0-5460 is gone, and is never marked as failed."
        " A node with another id has its address, as after the loss of nodes.conf."
    )
    await expect_no_failover(stage, "lost-identity", text)
    assert f"TAKEOVER to its replica {stage.name(3)}." in stage.reason().remedy
    assert await stage.call(3, "CLUSTER", "FAILOVER", "TAKEOVER") == "OK"
    await expect(stage, "node-missing", f"All slots are served, but {stage.node_id(0)[:8]} is gone.")


@scenario
async def a_slot_has_no_owner(stage: Stage) -> None:
    for number in (0, 3, 1, 2, 4, 5):
        await stage.call(number, "CLUSTER", "DELSLOTS", 7)
    text = "No node owns slot 7, so all keys are refused (cluster-require-full-coverage)."
    await expect(stage, "unowned-slots", text)
    await everywhere(stage, "CONFIG", "SET", "cluster-require-full-coverage", "no")
    await expect(stage, "unowned-slots", "No node owns slot 7.")


@scenario
async def a_slot_is_half_moved(stage: Stage) -> None:
    for key in ("{b}1", "{b}2", "{b}3"):
        assert await stage.call(0, "SET", key, "value") == "OK"
    await stage.call(1, "CLUSTER", "SETSLOT", 3300, "IMPORTING", stage.node_id(0))
    await stage.call(0, "CLUSTER", "SETSLOT", 3300, "MIGRATING", stage.node_id(1))
    await stage.call(0, "MIGRATE", *stage.name(1).split(":"), "{b}1", 0, 5000)
    text = (
        "Slot 3300 is moving from {0} to {1}: 1 of 3 keys moved."
        " For keys that {0} does not have, it replies ASK."
    )
    await expect(stage, "open-slot", text)
