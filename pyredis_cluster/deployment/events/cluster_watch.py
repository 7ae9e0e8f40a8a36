"""Describes the changes in a node's view of its cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.bitmap import runs
from pyredis_cluster.diagnosis.event_kinds import Fields, Happening, text_of

if TYPE_CHECKING:
    from pyredis_cluster.cluster.node import KnownNode
    from pyredis_cluster.cluster.state import ClusterState

_RUNS_NAMED: Final = 8


class _Other(NamedTuple):
    """The parts of another node's state whose changes are reported."""

    address: str
    is_suspected: bool
    is_failed: bool
    voted_ms: int


class _View(NamedTuple):
    """The parts of a node's view of its cluster whose changes are reported."""

    others: dict[str, _Other]
    primary: str
    slots: bytes
    is_ok: bool
    candidate_epoch: int
    migrating: dict[int, str]
    importing: dict[int, str]


class ClusterWatch:
    """Compares a node's view of its cluster with the view at the last comparison. O(nodes)."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._glimpse = _glimpse(state)
        self._seen = _view(state)

    def changes(self) -> Iterator[str]:
        """Yield the texts of `happenings`."""
        return (text_of(*each) for each in self.happenings())

    def happenings(self) -> Iterator[Happening]:
        """Yield the kind and the fields of each change since the last comparison."""
        glimpse = _glimpse(self._state)
        if glimpse == self._glimpse:
            return
        self._glimpse = glimpse
        old, new = self._seen, _view(self._state)
        self._seen = new
        yield from _changes_of_others(old.others, new.others, self._state.current_epoch)
        if new.candidate_epoch and new.candidate_epoch != old.candidate_epoch:
            yield "asked_for_votes", {"epoch": new.candidate_epoch}
        if new.primary and new.primary != old.primary:
            yield "became_replica", {"primary": new.primary}
        elif old.primary and not new.primary:
            yield "became_primary", {"epoch": self._state.myself.config_epoch}
        yield from _changes_of_slots(old.slots, new.slots)
        yield from _changes_of_open_slots("slot_migrating", old.migrating, new.migrating)
        yield from _changes_of_open_slots("slot_importing", old.importing, new.importing)
        if new.is_ok != old.is_ok:
            yield "cluster_ok" if new.is_ok else "cluster_down", {}


def _glimpse(state: ClusterState) -> tuple[object, ...]:
    """A summary of the cluster state, which is compared with the previous summary to detect changes.

    It is computed after each message, so this function has to be fast.
    """
    return (
        [(node.flags, node.voted_ms) for node in state.nodes.values()],
        state.myself.primary,
        bytes(state.myself.slots),
        state.ok,
        state.candidacy.is_asked and state.candidacy.epoch,
        state.migrating_to.copy(),
        state.importing_from.copy(),
    )


def _view(state: ClusterState) -> _View:
    me = state.myself
    return _View(
        {node.node_id: _other(node) for node in state.nodes.values() if node is not me},
        _address(me.primary) if me.primary is not None else "",
        bytes(me.slots),
        state.ok,
        state.candidacy.epoch if state.candidacy.is_asked else 0,
        {slot: _address(node) for slot, node in state.migrating_to.items()},
        {slot: _address(node) for slot, node in state.importing_from.items()},
    )


def _other(node: KnownNode) -> _Other:
    return _Other(_address(node), bool(node.flags & wire.PFAIL), bool(node.flags & wire.FAIL), node.voted_ms)


def _address(node: KnownNode) -> str:
    return f"{node.ip}:{node.tcp_port or node.tls_port}"


def _changes_of_others(
    old: Mapping[str, _Other], new: Mapping[str, _Other], epoch: int
) -> Iterator[Happening]:
    for node_id, known in new.items():
        before = old.get(node_id)
        if before is None:
            yield "met", {"peer": known.address}
            continue
        if known.is_failed and not before.is_failed:
            yield "marked_failed", {"peer": known.address}
        elif known.is_suspected and not before.is_suspected:
            yield "suspected", {"peer": known.address}
        elif (before.is_failed or before.is_suspected) and not (known.is_failed or known.is_suspected):
            yield "heard_again", {"peer": known.address}
        if known.voted_ms > before.voted_ms:
            yield "voted", {"primary": known.address, "epoch": epoch}
    for node_id, before in old.items():
        if node_id not in new:
            yield "forgot", {"peer": before.address}


def _changes_of_slots(old: bytes, new: bytes) -> Iterator[Happening]:
    if old == new:
        return
    before, after = int.from_bytes(old, "little"), int.from_bytes(new, "little")
    if after & ~before:
        yield "slots_gained", _slot_fields(after & ~before)
    if before & ~after:
        yield "slots_lost", _slot_fields(before & ~after)


def _slot_fields(slots: int) -> Fields:
    texts = [f"{first}-{last}" if last > first else f"{first}" for first, last in runs(slots)]
    named = [*texts[:_RUNS_NAMED], "…"] if len(texts) > _RUNS_NAMED else texts
    return {"slots": " ".join(named), "slot_count": slots.bit_count()}


def _changes_of_open_slots(kind: str, old: Mapping[int, str], new: Mapping[int, str]) -> Iterator[Happening]:
    for slot, address in new.items():
        if old.get(slot) != address:
            yield kind, {"slot": slot, "peer": address}
    for slot in old.keys() - new.keys():
        yield "slot_closed", {"slot": slot}
