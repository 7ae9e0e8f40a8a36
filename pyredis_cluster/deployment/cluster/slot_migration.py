"""Moves slots from one primary to another, for `move_slots`, `half_migrate`, FAULT and the bug finders.

1. A key leaves the source only when the target holds it as durably as after MIGRATE. The source is held from
   reading a batch of keys until it has deleted them, and the target stores all of them or none.
2. A step runs between two commands or scripts of a node, and waits for a busy or briefly paused one.
3. A move takes its turn among the deployment's operations. Only faults and other programs come in between.
4. Each step checks that the owner and the roles are unchanged. If not, the move stops, and closes the slots
   of which the target has no key. Repeating the move finishes the work.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import AsyncIterator, Sequence
from functools import partial
from typing import Final, Generic, Protocol

from pyredis_cluster.deployment.cluster import move_steps
from pyredis_cluster.deployment.cluster.move_steps import ChooseKeys, Location, any_keys, require_idle_primary
from pyredis_cluster.deployment.node import Member, is_replica
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.deployment.node_state import NodeState, read_state
from pyredis_cluster.deployment.operation_queue import OperationQueue
from pyredis_cluster.deployment.settling.hurrying import hurry
from pyredis_cluster.deployment.steps import holding, run_step, try_step
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server.errors import StateError

_SLOTS_PER_GROUP: Final = 128
_KEYS_PER_BATCH: Final = 100
_BREAK_S: Final = 0.003
"""Long enough for a client in another thread to follow a redirection."""
_BUS_LIMIT_S: Final = 10.0
_ADVICE: Final = "Repeat it with `move_slots` or FAULT MIGRATE, to the target or to its successor."


class MovingCluster(Protocol):
    """What a move needs of a deployment. `stale_keys` are those that a kill may have left on both nodes."""

    operations: OperationQueue
    stale_keys: set[Location]

    @property
    def running(self) -> Sequence[Member]:
        """The nodes that are up."""


class SlotMigration(Generic[MemberT]):
    """The migration of slots from the node `source` to the node `target`. `slot` is the first of them."""

    def __init__(
        self, cluster: MovingCluster, slots: Sequence[int], source: MemberT, target: MemberT
    ) -> None:
        self._cluster = cluster
        self._slots = slots
        self.slot = slots[0]
        self.source = source
        self.target = target
        self._states: dict[Member, NodeState] = {}

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` if a node refuses them, and RuntimeError if it is down or
        has failed over. `move_slots` then finishes the work.
        """
        return await self.move_chosen_keys(partial(move_steps.first_keys, part=part))

    async def move_chosen_keys(self, choose: ChooseKeys) -> list[bytes]:
        """Like `move_keys`, for the keys that `choose` returns."""
        async with self._moving(), self._holding_source():
            return await self._transfer(self._slots, choose)

    async def finish(self) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source and target know the new owner at once; the other nodes learn it from the cluster bus. Raises
        the errors of `move_keys`.
        """
        async with self._cluster.operations.take_turn():
            if not await self.target.query(partial(move_steps.owns, slot=self.slot)):
                async with self._moving():
                    await self._hand_over(self._slots)

    async def move_all(self) -> None:
        """Move all slots, in groups that share their PONGs and their writes of nodes.conf.

        Clients are served while the largest slot of a group is open, and its keys are on both nodes. The
        others move in one go. So a kill or a failover finds only one slot split, as with redis-cli.
        """
        remaining = self._slots
        async with self._moving():
            while remaining:
                key_counts = await self.source.call(move_steps.choose_group, remaining[:_SLOTS_PER_GROUP])
                largest = max(key_counts, key=key_counts.__getitem__)
                batch_size = min(math.ceil(key_counts[largest] / 2), _KEYS_PER_BATCH)
                batch_count = math.ceil(key_counts[largest] / batch_size) if batch_size else 0
                for limit in [0] + [batch_size] * batch_count:  # The first round only opens the slot.
                    async with self._holding_source():
                        await self._transfer([largest], partial(any_keys, limit=limit))
                    await real_time.sleep(_BREAK_S)
                await self._hand_over(list(key_counts))
                remaining = remaining[len(key_counts) :]

    @contextlib.asynccontextmanager
    async def _moving(self) -> AsyncIterator[None]:
        """Take the turn, and note the roles that the block assumes. After an error, apply rule 4."""
        async with self._cluster.operations.take_turn():
            try:
                await self._note_roles()
                await until(self._has_heard_source, _BUS_LIMIT_S, "the cluster bus has reached the target")
                yield
            except (hiredis.ReplyError, StateError, TimeoutError) as error:
                await self._close_untouched()
                cause = str(error).removesuffix(".")
                if isinstance(error, hiredis.ReplyError):
                    from redis import ResponseError

                    raise ResponseError(f"{cause}. Fix that, and repeat the move.") from None
                raise StateError(f"the move has stopped: {cause}. {_ADVICE}") from None

    async def _note_roles(self) -> None:
        self._states = {
            node: state for node in self._cluster.running if (state := await node.query(read_state))
        }
        for node in (self.source, self.target):
            own = self._states[node] = await node.call(read_state)
            if any(
                other.epoch > own.epoch and other.own_slots & own.own_slots for other in self._states.values()
            ):
                raise StateError(f"the server on {own.address} has been replaced")

    async def _has_heard_source(self) -> bool:
        source, target = self._states[self.source], self._states[self.target]
        if await self.target.call(move_steps.has_heard_claims, self._slots, source.node_id, source.epoch):
            return True
        for node in (self.source, self.target):
            await node.call(partial(hurry, peers={source.name, target.name}, has_agreed_primary=False))
        return False

    @contextlib.asynccontextmanager
    async def _holding_source(self) -> AsyncIterator[None]:
        await run_step(self.target, require_idle_primary)  # A source that waited for it could be failed over.
        async with holding(self.source, require_idle_primary):
            yield

    async def _hand_over(self, slots: Sequence[int]) -> None:
        epoch = max(state.epoch for state in self._states.values())
        async with self._holding_source():
            await self._transfer(slots, any_keys)
            await run_step(self.target, move_steps.take_slots, slots, epoch)
            await self.source.call(move_steps.learn_owner, slots, self._states[self.target].node_id)

    async def _transfer(self, slots: Sequence[int], choose: ChooseKeys) -> list[bytes]:
        """Open the slots, move the chosen keys, and return them. The source must be held."""
        source_id, target_id = self._states[self.source].node_id, self._states[self.target].node_id
        for node, state in self._states.items():  # After a forced failover, the old primary knows it last.
            if state.primary_id in (source_id, target_id) and await node.query(is_replica) is False:
                raise StateError(f"the replica on {state.address} has become a primary")
        if any(cut.peer == (self.target.host, self.target.port) for cut in self.source.cuts.troubles):
            raise StateError("a partition separates the source from the target")
        keys = await self.source.call(move_steps.export_keys, slots, choose)
        stale = self._cluster.stale_keys
        for location in stale & keys.keys():
            keys[location].append(b"REPLACE")
        try:
            await run_step(self.target, move_steps.import_keys, slots, source_id, keys)
        except StateError:
            if not self.target.is_up:
                stale.update(keys)
            raise
        stale.update(keys)
        await self.source.call(move_steps.drop_keys, slots, target_id, list(keys))
        stale.difference_update(keys)
        return [key for _, key in keys]

    async def _close_untouched(self) -> None:
        """Only the target knows whether ASK has led a write there. If it cannot say, the slot stays open."""
        if empty := await try_step(self.target, move_steps.end_empty_imports, self._slots):
            for node in self._cluster.running:  # In Valkey, a promoted replica has the source's marks, too.
                await try_step(node, move_steps.end_migrations, empty)
