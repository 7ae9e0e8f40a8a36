"""Describes the changes in a node's view of its cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.cluster import wire
from pyredis_cluster.diagnosis.event_kinds import Fields, Happening
from pyredis_cluster.protocol.slot_ranges import runs

if TYPE_CHECKING:
    from pyredis_cluster.cluster.node import KnownNode
    from pyredis_cluster.cluster.state import ClusterState

_MAX_LISTED_RANGES: Final = 8


class _Peer(NamedTuple):
    """The parts of another node's state whose changes are reported."""

    address: str
    is_suspected: bool
    is_failed: bool
    voted_ms: int


class _View(NamedTuple):
    """The parts of a node's view of its cluster whose changes are reported."""

    others: dict[str, _Peer]
    primary: str
    slots: bytes
    is_ok: bool
    candidate_epoch: int
    is_in_manual_failover: bool
    migrating: dict[int, str]
    importing: dict[int, str]


class ClusterWatch:
    """Reports the changes in a node's view of its cluster since the previous call. O(nodes)."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._fingerprint = _make_fingerprint(state, with_slots=True)
        self._last_view = _capture_view(state)

    def detect_changes(self, *, with_slots: bool) -> Iterator[Happening]:
        """Yield the event kind and the fields of each change since the previous call.

        Without `with_slots`, the changes of slots are left for a later call, which yields only their result.
        """
        fingerprint = _make_fingerprint(self._state, with_slots=with_slots)
        if fingerprint == self._fingerprint:
            return
        self._fingerprint = fingerprint
        old, new = self._last_view, _capture_view(self._state)
        if not with_slots:
            new = new._replace(slots=old.slots, migrating=old.migrating, importing=old.importing)
        self._last_view = new
        yield from _diff_peers(old.others, new.others, self._state.current_epoch)
        if new.candidate_epoch and new.candidate_epoch != old.candidate_epoch:
            yield "asked_for_votes", {"epoch": new.candidate_epoch}
        if new.primary and new.primary != old.primary:
            yield "became_replica", {"primary": new.primary}
        elif old.primary and not new.primary:
            yield "became_primary", {"epoch": self._state.myself.config_epoch}
        elif new.primary and old.is_in_manual_failover and not new.is_in_manual_failover:
            yield "failover_timed_out", {}
        yield from _diff_slots(old.slots, new.slots)
        yield from _diff_open_slots("slot_migrating", old.migrating, new.migrating)
        yield from _diff_open_slots("slot_importing", old.importing, new.importing)
        if new.is_ok != old.is_ok:
            yield "cluster_ok" if new.is_ok else "cluster_down", {}


def _make_fingerprint(state: ClusterState, *, with_slots: bool) -> tuple[object, ...]:
    """Return a cheap summary of the cluster state, which differs whenever a reported part has changed.

    It is computed after each message, so this function has to be fast.
    """
    return (
        [(node.flags, node.voted_ms) for node in state.nodes.values()],
        state.myself.primary,
        state.ok,
        state.candidacy.is_asked and state.candidacy.epoch,
        state.manual_failover is None,
        with_slots and (bytes(state.myself.slots), state.migrating_to.copy(), state.importing_from.copy()),
    )


def _capture_view(state: ClusterState) -> _View:
    """Copy the parts of a node's cluster state whose changes are reported."""
    me = state.myself
    # A node in a handshake has a provisional id, and may turn out to be one that is known already.
    peers = [node for node in state.nodes.values() if node is not me and not node.flags & wire.HANDSHAKE]
    return _View(
        {node.node_id: _capture_peer(node) for node in peers},
        format_address(me.primary) if me.primary is not None else "",
        bytes(me.slots),
        state.ok,
        state.candidacy.epoch if state.candidacy.is_asked else 0,
        state.manual_failover is not None,
        {slot: format_address(node) for slot, node in state.migrating_to.items()},
        {slot: format_address(node) for slot, node in state.importing_from.items()},
    )


def _capture_peer(node: KnownNode) -> _Peer:
    return _Peer(
        format_address(node), bool(node.flags & wire.PFAIL), bool(node.flags & wire.FAIL), node.voted_ms
    )


def format_address(node: KnownNode) -> str:
    """Return the address at which clients reach a node."""
    return f"{node.ip}:{node.tcp_port or node.tls_port}"


def _diff_peers(old: Mapping[str, _Peer], new: Mapping[str, _Peer], epoch: int) -> Iterator[Happening]:
    """Compare two views of the other nodes, and yield an event for each difference.

    The events say that a node was added, removed, suspected, marked as failed or reachable again, or that
    this node voted in its failover.
    """
    for node_id, peer in new.items():
        before = old.get(node_id)
        if before is None:
            yield "met", {"peer": peer.address}
            continue
        if peer.is_failed and not before.is_failed:
            yield "marked_failed", {"peer": peer.address}
        elif peer.is_suspected and not before.is_suspected:
            yield "suspected", {"peer": peer.address}
        elif (before.is_failed or before.is_suspected) and not (peer.is_failed or peer.is_suspected):
            yield "heard_again", {"peer": peer.address}
        if peer.voted_ms > before.voted_ms:
            yield "voted", {"primary": peer.address, "epoch": epoch}
    for node_id, before in old.items():
        if node_id not in new:
            yield "forgot", {"peer": before.address}


def _diff_slots(old: bytes, new: bytes) -> Iterator[Happening]:
    """Yield events for the slots that were gained and lost between two slot bitmaps."""
    if old == new:
        return
    before, after = int.from_bytes(old, "little"), int.from_bytes(new, "little")
    if gained := after & ~before:
        yield "slots_gained", _describe_slots(gained)
    if lost := before & ~after:
        yield "slots_lost", _describe_slots(lost)


def _describe_slots(slots: int) -> Fields:
    """Return the event fields for a bit mask of slots: the first few ranges, and the number of slots."""
    texts = [f"{first}-{last}" if last > first else f"{first}" for first, last in runs(slots)]
    listed = [*texts[:_MAX_LISTED_RANGES], "…"] if len(texts) > _MAX_LISTED_RANGES else texts
    return {"slots": " ".join(listed), "slot_count": slots.bit_count()}


def _diff_open_slots(kind: str, old: Mapping[int, str], new: Mapping[int, str]) -> Iterator[Happening]:
    """Yield an event of this `kind` for each slot whose migration has begun, and one for each that ended.

    `old` and `new` map the migrating (or importing) slots to the address of the other node.
    """
    for slot, address in new.items():
        if old.get(slot) != address:
            yield kind, {"slot": slot, "peer": address}
    for slot in old.keys() - new.keys():
        yield "slot_closed", {"slot": slot}
