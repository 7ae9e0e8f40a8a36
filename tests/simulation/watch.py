"""Checks a simulated cluster against the rules, by examining its state all the time and reading its logs."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING

from pyredis_cluster.cluster.wire import FAIL, PFAIL
from pyredis_cluster.keyspace.digest import keyspace_digest
from tests.simulation.cluster import SimulatedCluster, core_of
from tests.simulation.rules import (
    EpochsNeverGoBack,
    FailuresAreAgreedOn,
    HistoriesAgree,
    OnePrimaryPerEpoch,
    OneVotePerEpoch,
    OnlyAMajorityServes,
    ReplicasDoNotLead,
    ViolationError,
)

if TYPE_CHECKING:
    from pyredis_cluster.cluster.state import ClusterState
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.testing.simulation.world import SimulatedHost

_SAMPLES_PER_TIMEOUT = 10
"""How often `Watch.run` examines the cluster during one node timeout."""

_MARKED = re.compile(r"Marking node (\w+) .*as failing")
_REPORTED = re.compile(r"Node (\w+) .*reported node (\w+) .*as not reachable")
_VOTE = re.compile(r"Failover auth granted to (\w+) .*for epoch (\d+)")
_WON = re.compile(r"configEpoch set to (\d+) after successful failover")
_GIVEN = re.compile(r"New configEpoch set to (\d+)|configEpoch collision with node .* set to (\d+)")
_HANDED_OVER = re.compile(r"A failover occurred in shard .* to node (\w+) .* with a config epoch of (\d+)")

_LATENCY_S = 0.05
_SUSPECTED = PFAIL | FAIL

_Seen = tuple[object, ...]


class Watch:
    """Examines the cluster periodically (`run`) and after each step (`check`).

    With `links_fail`, messages can have any delay, so the rule `FailuresAreAgreedOn` is not checked.
    """

    def __init__(self, cluster: SimulatedCluster, *, links_fail: bool) -> None:
        self._cluster = cluster
        self._failure: ViolationError | None = None
        self._owners = OnePrimaryPerEpoch()
        self._epochs = EpochsNeverGoBack()
        self._votes = OneVotePerEpoch()
        self._majority = OnlyAMajorityServes()
        self._histories = HistoriesAgree()
        self._replicas = ReplicasDoNotLead()
        self._sample_s = cluster.node_timeout_ms / 1000 / _SAMPLES_PER_TIMEOUT
        window_s = 2 * cluster.node_timeout_ms / 1000 + self._sample_s + _LATENCY_S
        self._agreement = None if links_fail else FailuresAreAgreedOn(window_s)
        self._sizes: dict[str, int] = {}
        """Address of a node → how many voters it counted when it was last examined."""
        self._asleep: dict[str, float] = {}
        """Address of a paused server → the time at which its pause began."""
        self._in_sync_s: dict[str, float] = {}
        self._seen: dict[str, _Seen] = {}
        self._slots: dict[str, bytes] = {}
        for host in cluster.hosts:
            me = core_of(host).state.myself
            if me.is_primary:
                self._owners.won(me.node_id, me.config_epoch)
        cluster.world.observers.append(self._observe)

    def data_age_s(self, address: str) -> float:
        """How many seconds ago the server at this address last had all data of its primary."""
        return self._cluster.world.now_s - self._in_sync_s.get(address, 0.0)

    async def run(self) -> None:
        """Examine the cluster until the task is cancelled. `check` raises the errors found."""
        while self._failure is None:
            try:
                self._look()
            except ViolationError as error:
                self._failure = error
            await asyncio.sleep(self._sample_s)

    def check(self) -> None:
        """Check all rules. Raises ViolationError."""
        self._look()
        if self._failure is not None:
            raise self._failure
        self._check_histories()

    # Examining the state of the nodes

    def _look(self) -> None:
        for host in self._cluster.hosts:
            server = host.server
            if server is None or server.cluster is None or server.loading.is_active:
                continue
            state = server.cluster.core.state
            self._look_at(host, server, state)
            self._check_majority(host.address, state)
            if self._cluster.is_in_sync(host):
                self._in_sync_s[host.address] = self._cluster.world.now_s
            if self._agreement is not None:
                self._note_suspicions(self._agreement, state)
                self._note_sleep(self._agreement, host.address, server)
                self._sizes[host.address] = state.size

    def _check_majority(self, address: str, state: ClusterState) -> None:
        if not state.ok or state.out.update_state:
            return
        voters = [node for node in state.nodes.values() if node.is_primary and node.slot_count]
        reachable = sum(not node.flags & _SUSPECTED for node in voters)
        self._majority.serves(address, reachable, len(voters))

    def _note_suspicions(self, agreement: FailuresAreAgreedOn, state: ClusterState) -> None:
        now_s = self._cluster.world.now_s
        for node in state.nodes.values():
            if node.flags & _SUSPECTED:
                agreement.suspects(state.myself.node_id, node.node_id, now_s)

    def _note_sleep(self, agreement: FailuresAreAgreedOn, address: str, server: Server) -> None:
        now_s = self._cluster.world.now_s
        if server.is_frozen:
            self._asleep.setdefault(address, now_s - self._sample_s)
        elif (since_s := self._asleep.pop(address, None)) is not None:
            agreement.slept(self._id_of(address), since_s, now_s)

    def _look_at(self, host: SimulatedHost, server: Server, state: ClusterState) -> None:
        me = state.myself
        seen = (server, state.current_epoch, state.last_vote_epoch, me.config_epoch, me.flags)
        is_new = self._seen.get(host.address) != seen
        if not is_new and self._slots[host.address] == me.slots:
            return
        self._seen[host.address] = seen
        self._slots[host.address] = bytes(me.slots)
        serves = me.is_primary and me.slot_count > 0
        self._epochs.saw(
            host.address,
            host.disk.generation,
            state.current_epoch,
            state.last_vote_epoch,
            me.config_epoch if serves else None,
        )
        if serves:
            self._owners.serves(me.node_id, me.config_epoch, int.from_bytes(me.slots, "little"))

    # Checking log lines

    def _observe(self, time_s: float, address: str, what: str) -> None:
        try:
            if vote := _VOTE.search(what):
                self._votes.voted(address, int(vote[2]), vote[1])
            elif won := _WON.search(what):
                self._owners.won(self._id_of(address), int(won[1]))
            elif given := _GIVEN.search(what):
                self._owners.gave_itself(self._id_of(address), int(given[1] or given[2]))
            elif (handed_over := _HANDED_OVER.search(what)) and handed_over[1] == self._id_of(address):
                self._epochs.adopted(address, int(handed_over[2]))
            elif self._agreement is not None and (marked := _MARKED.search(what)):
                self._check_marked(self._agreement, time_s, address, marked[1])
            elif self._agreement is not None and (reported := _REPORTED.search(what)):
                # Record suspicions from the log, too, since a short one may begin and end between two
                # examinations.
                self._agreement.suspects(reported[1], reported[2], time_s)
        except ViolationError as error:
            self._failure = self._failure or error

    def _id_of(self, address: str) -> str:
        return self._state_of(address).myself.node_id

    def _state_of(self, address: str) -> ClusterState:
        return core_of(next(host for host in self._cluster.hosts if host.address == address)).state

    def _check_marked(
        self, agreement: FailuresAreAgreedOn, time_s: float, address: str, node_id: str
    ) -> None:
        for host in self._cluster.up:
            assert host.server is not None
            self._note_suspicions(agreement, core_of(host).state)
            self._note_sleep(agreement, host.address, host.server)
        state = self._state_of(address)
        voters = [node.node_id for node in state.nodes.values() if node.is_primary and node.slot_count]
        # The number of primaries with slots may have changed since the node wrote the log line. Use the
        # smaller of the present and the previous number, so that a correct decision is not reported.
        size = min(state.size, self._sizes.get(address, state.size))
        agreement.found(state.myself.node_id, node_id, voters, size, time_s)

    # Checks that only run after each step and at the end

    def _check_histories(self) -> None:
        for host in self._cluster.up:
            assert host.server is not None
            replication = host.server.state.replication
            backlog = replication.backlog
            if backlog is None:
                continue
            process, history = host.disk.generation, replication.replid
            first = max(backlog.first_offset, self._histories.next_offset(host.address, process, history))
            if first <= backlog.end_offset:
                data = b"".join(backlog.since(first) or [])
                self._histories.saw(host.address, process, history, first, data)
            primary = self._cluster.primary_of(host)
            if primary is None or primary.server is None:
                continue
            theirs = primary.server.state.replication
            if theirs.replid == history:
                self._replicas.saw(host.address, replication.offset, primary.address, theirs.offset)

    def check_end(self) -> None:
        """Final check: all slots have owners, epochs are unique, and replicas have their primaries' data."""
        states = [core_of(host).state for host in self._cluster.hosts]
        epochs = [state.myself.config_epoch for state in states if state.myself.is_primary]
        if len(set(epochs)) < len(epochs):
            raise ViolationError(f"there are primaries of the same config epoch: {sorted(epochs)}")
        for host, state in zip(self._cluster.hosts, states, strict=True):
            state.check()
            if state.migrating_to or state.importing_from:
                raise ViolationError(f"{host.address} still has open slots")
            assert host.server is not None
            primary = self._cluster.primary_of(host)
            if primary is None:
                self._check_keys(host, state)
                continue
            assert primary.server is not None
            if keyspace_digest(host.server.state.keyspace) != keyspace_digest(primary.server.state.keyspace):
                raise ViolationError(f"{host.address} holds other data than its primary {primary.address}")

    def _check_keys(self, host: SimulatedHost, state: ClusterState) -> None:
        for slot in self._cluster.slots_with_keys(host):
            if state.slots[slot] is not state.myself:
                raise ViolationError(f"{host.address} holds keys of slot {slot}, which it does not own")
