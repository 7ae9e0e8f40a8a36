"""Moves keys and slots from one primary to another, by these rules:

1. A key leaves the source only when the target holds it as durably as after MIGRATE. The source is held from
   reading a key until it has deleted it, and then either all keys of a batch have moved or none.
2. A step runs between two commands or scripts of a node, and waits for a busy or briefly paused one.
3. The caller has the deployment's turn, so only faults and other programs can come in between.
4. Each step checks that the owner and the roles are unchanged. If not, the move stops, and closes the slots
   of which the target has no key. Repeating the move finishes the work.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.cluster import move_steps
from pyredis_cluster.deployment.cluster.move_steps import ChooseKeys, Location
from pyredis_cluster.deployment.cluster.slot_owners import find_slot_owner
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver, is_replica
from pyredis_cluster.deployment.settling.hurrying import hurry
from pyredis_cluster.deployment.steps import holding, run_step
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database

_BUS_LIMIT_S: Final = 10.0
BRIEF_LIMIT_S: Final = 3.0
"""How long a step that may be left out waits for a busy node."""


def any_keys(db: Database, slot: int, limit: int = sys.maxsize) -> list[bytes]:
    """Choose all keys of a slot, or `limit` of them."""
    return db.keys_in_slot(slot, limit)


@dataclass(frozen=True, slots=True)
class _Identity:
    node_id: str
    primary_id: str
    """Empty for a primary."""
    config_epoch: int
    first_slot: int | None


def _identify(node: LocalNode) -> _Identity:
    myself = get_cluster_driver(node).core.state.myself
    primary_id = myself.primary.node_id if myself.primary is not None else ""
    bits = myself.slot_bits()
    first_slot = (bits & -bits).bit_length() - 1 if bits else None
    return _Identity(myself.node_id, primary_id, myself.config_epoch, first_slot)


class Route:
    """The way from `source` to `target`. `stale` collects the keys that a kill may have left on both."""

    def __init__(self, source: Member, target: Member, stale: set[Location]) -> None:
        self.source = source
        self.target = target
        self._stale = stale
        self._identities: dict[Member, _Identity] = {}

    @contextlib.asynccontextmanager
    async def moving(self, slots: Sequence[int], nodes: Sequence[Member]) -> AsyncIterator[None]:
        """Note the roles of all `nodes`, so that the block can move `slots`. After an error, apply rule 4.

        Raises StateError, and `hiredis.ReplyError` if a node refuses the keys.
        """
        try:
            await self._note_roles(nodes)
            await self._wait_for_claims(slots)
            yield
        except hiredis.ReplyError as error:
            await self._close_untouched(slots)
            raise hiredis.ReplyError(
                f"{str(error).removesuffix('.')}. Fix that, and repeat the move."
            ) from None
        except (StateError, TimeoutError) as error:
            await self._close_untouched(slots)
            cause = str(error).removesuffix(".")
            raise StateError(f"the move has stopped: {cause}. Repeat it when the cluster is ready.") from None

    async def _note_roles(self, nodes: Sequence[Member]) -> None:
        self._identities = {node: await node.call(_identify) for node in (self.source, self.target)}
        for node in nodes:
            if node not in self._identities and (identity := await node.query(_identify)):
                self._identities[node] = identity
        for node in (self.source, self.target):
            slot = self._identities[node].first_slot
            if slot is not None and await find_slot_owner(slot, self._identities) is not node:
                raise StateError(f"the server on {node.host}:{node.port} has been replaced")

    async def _wait_for_claims(self, slots: Sequence[int]) -> None:
        source = self._identities[self.source]
        peers = {source.node_id, self._identities[self.target].node_id}

        async def has_heard() -> bool:
            if await self.target.call(
                move_steps.has_heard_claims, slots, source.node_id, source.config_epoch
            ):
                return True
            for node in (self.source, self.target):
                await node.call(partial(hurry, peers=peers, has_agreed_primary=False))
            return False

        await until(has_heard, _BUS_LIMIT_S, "the target has heard from the source on the cluster bus")

    async def move_keys(self, slots: Sequence[int], choose: ChooseKeys) -> list[bytes]:
        """Open the slots, move the chosen keys, and return them."""
        async with self._holding_source():
            return await self._transfer(slots, choose)

    async def hand_over(self, slots: Sequence[int]) -> None:
        """Move all keys of the slots, and make the target their owner, while the source serves no client."""
        epoch = max(identity.config_epoch for identity in self._identities.values())
        async with self._holding_source():
            await self._transfer(slots, any_keys)
            await run_step(self.target, move_steps.take_slots, slots, epoch)
            await self.source.call(move_steps.learn_owner, slots, self._identities[self.target].node_id)

    @contextlib.asynccontextmanager
    async def _holding_source(self) -> AsyncIterator[None]:
        # If the source were held while the target is paused, it might be taken for failed.
        await run_step(self.target, move_steps.require_idle_primary)
        async with holding(self.source, move_steps.require_idle_primary):
            yield

    async def _transfer(self, slots: Sequence[int], choose: ChooseKeys) -> list[bytes]:
        source_id, target_id = self._identities[self.source].node_id, self._identities[self.target].node_id
        for node, identity in self._identities.items():
            # After a forced failover, the old primary is the last to know.
            if identity.primary_id in (source_id, target_id) and await node.query(is_replica) is False:
                raise StateError(f"the replica on {node.host}:{node.port} has become a primary")
        keys = await self.source.call(move_steps.export_keys, slots, choose)
        try:
            await run_step(
                self.target, move_steps.import_keys, slots, source_id, keys, self._stale & keys.keys()
            )
        except hiredis.ReplyError as error:
            raise hiredis.ReplyError(f"ERR Target instance replied with error: {error}") from None
        except StateError:
            if not self.target.is_up:
                self._stale.update(keys)
            raise
        self._stale.update(keys)
        await self.source.call(move_steps.drop_keys, slots, target_id, list(keys))
        self._stale.difference_update(keys)
        return [key for _, key in keys]

    async def _close_untouched(self, slots: Sequence[int]) -> None:
        """Only the target knows whether ASK has led a write there. If it cannot say, the slot stays open."""
        with contextlib.suppress(StateError):
            empty = await run_step(self.target, move_steps.end_empty_imports, slots, limit_s=BRIEF_LIMIT_S)
            target_id = (await self.target.call(_identify)).node_id
            for node in self._identities:  # In Valkey, a promoted replica has the source's marks, too.
                with contextlib.suppress(StateError):
                    await run_step(node, move_steps.end_migrations, empty, target_id, limit_s=BRIEF_LIMIT_S)
