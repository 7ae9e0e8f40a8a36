"""Restarts a node with its data, its users and its settings, like a server with persistence."""

from __future__ import annotations

from pyredis_cluster.deployment.node import LocalNode, kill_keeping_data, run_internal


class Restart:
    """A restart in two steps: the constructor kills `node`, and `recover` starts it with the same data.

    Changes made with CONFIG SET, ACL or REPLICAOF are kept, because a production server would have them in
    its configuration files.
    """

    def __init__(self, node: LocalNode) -> None:
        self._node = node
        self._old_server = node.server
        self._primary = self._old_server.replication_roles.primary
        kill_keeping_data(node)

    async def recover(self) -> None:
        """Start the node again with its earlier settings, users and role. Raises StartError.

        Do nothing if the test has already started the node.
        """
        if self._node.is_up:
            return
        await self._node.start()
        old = self._old_server
        new = self._node.server
        if old.config.is_sentinel:
            return
        for name, value in old.config.values.items():
            if name != "replicaof" and new.config.value(name) != value:
                new.config.put(name, value)
        users = old.state.users.describe()
        if users != new.state.users.describe():
            new.state.users.load_file(b"".join(b"user %b\n" % line for line in users), "")
        if new.cluster is None and self._primary != new.replication_roles.primary:
            if self._primary is None:
                run_internal(self._node, "REPLICAOF", "NO", "ONE")
            else:
                run_internal(self._node, "REPLICAOF", *self._primary)
