"""Slot migration for the Python API, which raises the errors of redis-py."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, cast

from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.deployment.cluster.atomic_migration import AtomicMigration
    from pyredis_cluster.deployment.cluster.mover import OpenSlot
    from pyredis_cluster.deployment.operation_queue import OperationQueue
    from pyredis_cluster.testing.servers.cluster_node import ClusterNode


class SlotMigration:
    """The migration of one slot from the node `source` to the node `target`.

    The steps are those of `redis-cli --cluster reshard`. A test may stop after any of them.
    """

    def __init__(self, steps: OpenSlot | AtomicMigration, operations: OperationQueue) -> None:
        self._steps = steps
        self._operations = operations
        self.slot = steps.slot
        self.source = cast("ClusterNode", steps.source)
        self.target = cast("ClusterNode", steps.target)

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` if a node refuses them, and RuntimeError if it is down or
        has failed over. `move_slots` then finishes the work.
        """
        async with self._operations.take_turn():
            with raising_response_errors():
                return await self._steps.move_keys(part)

    async def finish(self) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source and target know the new owner at once; the other nodes learn it from the cluster bus. Raises
        the errors of `move_keys`.
        """
        async with self._operations.take_turn():
            with raising_response_errors():
                await self._steps.finish()


@contextlib.contextmanager
def raising_response_errors() -> Iterator[None]:
    """Raise a node's refusal as redis-py would, although the keys move without a client."""
    try:
        yield
    except hiredis.ReplyError as error:
        from redis import ResponseError

        raise ResponseError(str(error).removeprefix("ERR ")) from None
