"""Slot migration for the Python API, which sends MIGRATE through redis-py and raises its errors."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from pyredis_cluster.deployment.cluster.slot_migration import MigrationSteps
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.testing.servers.cluster_node import ClusterNode
from pyredis_cluster.version import TOOL_NAME

_KEYS_PER_MIGRATE = 100
_TIMEOUT_MS = 10_000


class SlotMigration(MigrationSteps[ClusterNode]):
    """The migration of one slot from the node `source` to the node `target`.

    The steps are those of `redis-cli --cluster reshard`, with the same commands. A test may stop after any of
    them. If keys cannot be moved, `redis.ResponseError` or `redis.ConnectionError` is raised.

    If `rename-command` or ACL rules could refuse MIGRATE, the keys move without a connection instead.
    """

    async def _transfer(self, keys: list[bytes], index: int) -> None:
        """Move `keys` of database `index` from the source to the target, with MIGRATE in batches."""
        from redis import ResponseError

        if _restricts_clients(self.source) or _restricts_clients(self.target):
            with raising_response_errors():
                await super()._transfer(keys, index)
            return
        async with self.source.client(db=index) as client:
            with contextlib.suppress(ResponseError):
                # When a hosted service is emulated, only clients with this name may send MIGRATE.
                await client.client_setname(TOOL_NAME.decode())
            for start in range(0, len(keys), _KEYS_PER_MIGRATE):
                await client.migrate(
                    self.target.host,
                    self.target.port,
                    keys[start : start + _KEYS_PER_MIGRATE],
                    destination_db=index,
                    timeout=_TIMEOUT_MS,
                    auth=self.target.password,
                )


@contextlib.contextmanager
def raising_response_errors() -> Iterator[None]:
    """Raise a node's refusal as redis-py would, although the keys move without a client."""
    try:
        yield
    except hiredis.ReplyError as error:
        from redis import ResponseError

        raise ResponseError(str(error).removeprefix("ERR ")) from None


def _restricts_clients(node: ClusterNode) -> bool:
    """Return whether a running node has renamed commands, or limits its default user."""
    if not node.is_up:
        return False
    state = node.server.state
    user = state.users.default
    password = (node.password or "").encode()
    can_log_in = user.has_own_password or user.accepts(password)
    return state.table.has_renamed or not (user.allows_everything and can_log_in)
