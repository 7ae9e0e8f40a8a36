"""Moves the slots of `reshard` and `rebalance` from one primary to another, and cleans up after a failure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.errors import AdminError, UnreachableError
from pyredis_cluster.admin.failovers import FailoverWatch, ShardChangedError
from pyredis_cluster.admin.live import LiveCluster
from pyredis_cluster.admin.moving import MoveOptions, SlotMover
from pyredis_cluster.admin.topology import Node

_REPAIR = "run `pyredis-cluster cluster fix`, and then move the remaining slots."
_AFTER_CHANGE = f"When the cluster is stable, {_REPAIR}"


class Transferrer:
    """Moves slots that are not open yet."""

    def __init__(self, environment: Environment, cluster: LiveCluster, options: MoveOptions) -> None:
        self._cluster = cluster
        self._mover = SlotMover(environment, cluster, options)
        self._moved: list[int] = []

    def move(self, source: Node, target: Node, slots: Sequence[int], *, quiet: bool = False) -> Iterator[int]:
        """Move the slots, and yield the number of keys of each. Raises AdminError, which says what to do."""
        for slot in slots:
            watch = FailoverWatch(self._cluster, source, target, slot)
            try:
                count = self._mover.move(source, target, slot, quiet=quiet)
                if slot == slots[-1]:  # After any other slot, the next move notices a failover.
                    watch.require_same_roles()
            except UnreachableError as error:
                raise UnreachableError(f"{error}\n{self._advice(target, slot)}") from None
            except AdminError as error:
                raise self._clean_up(error, watch, source, target, slot) from None
            self._moved.append(slot)
            yield count

    def _clean_up(
        self, error: AdminError, watch: FailoverWatch, source: Node, target: Node, slot: int
    ) -> AdminError:
        """Close the slot if that is safe, and return the error for the user."""
        try:
            watch.require_same_roles()
        except ShardChangedError as change:
            error = change  # It explains a refusal such as MOVED.
        except AdminError:
            pass
        has_changed = isinstance(error, ShardChangedError)
        # After a change, another node may be redirecting clients to the target.
        if slot in target.importing and not (has_changed and slot in source.migrating):
            with suppress(AdminError):
                self._close_if_empty(source, target, slot)
        if has_changed:
            return AdminError(f"{error}\n{self._advice(target, slot)}")
        text = str(error).rstrip("\n")
        if slot in target.slots or slot in target.importing or slot in source.migrating:
            return AdminError(f"{text}\n[ERR] Slot {slot} may be open. Remove the cause, {_REPAIR}")
        return AdminError(f"{text}\n[ERR] Slot {slot} stays on {source}. Remove the cause, and try again.")

    def _advice(self, target: Node, slot: int) -> str:
        """What to do after a failover, or after a lost connection, which may lead to one."""
        text = f"[ERR] Stopped at slot {slot}. {_AFTER_CHANGE}"
        assigned = [slot] if slot in target.slots else self._moved[-1:]
        if assigned:
            text += f"\nCheck the keys of slot {assigned[0]}: a failover as it was assigned can lose them."
        return text

    def _close_if_empty(self, source: Node, target: Node, slot: int) -> None:
        """Close the slot unless the target has keys in it, from MIGRATE or from clients that got ASK."""
        if self._has_keys(target, slot):
            return
        # Close the target first, so that it gets no more keys, and look again. Redis 8.4 reports keys only
        # until then, and Valkey serves clients while SETSLOT waits for the replicas.
        requests = [("CLUSTER", "COUNTKEYSINSLOT", slot), ("CLUSTER", "SETSLOT", slot, "STABLE")]
        count, _ = self._cluster.call_all_in(target, 0, requests)
        if count or self._has_keys(target, slot):
            self._cluster.call(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id)
            return
        target.close(slot)
        if slot in source.migrating:
            self._cluster.call(source, "CLUSTER", "SETSLOT", slot, "STABLE")
            source.close(slot)

    def _has_keys(self, node: Node, slot: int) -> bool:
        return any(
            self._cluster.call_in(node, database, "CLUSTER", "COUNTKEYSINSLOT", slot)
            for database in self._cluster.databases(node)
        )
