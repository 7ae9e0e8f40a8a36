"""The server of a test's node, which does not write to the ACL file that the user deploys."""

from __future__ import annotations

from pyredis_cluster.server.server import Server
from pyredis_cluster.testing.servers.node_files import SAVED_ACL_FILE
from pyredis_cluster.testing.simulation.disk import SimulatedDisk


class NodeServer(Server):
    """Keeps its saved users on the disk `memory`. Unless `dir` is set, that also has all its other files."""

    memory: SimulatedDisk

    def read_acl_file(self) -> bytes:
        """Return the result of the node's last ACL SAVE, or else the user's file. Raises OSError."""
        if self.memory.exists(SAVED_ACL_FILE):
            return self.memory.read(SAVED_ACL_FILE)
        if self._has_acl_file_on_disk:
            return super().read_acl_file()
        with open(self.config.path("aclfile"), "rb") as file:
            return file.read()

    def write_acl_file(self, content: bytes) -> None:
        """Store the result of ACL SAVE. Raises OSError."""
        if self._has_acl_file_on_disk:
            super().write_acl_file(content)
        else:
            self.share_disk_faults(self.memory).replace_content(SAVED_ACL_FILE, content)

    @property
    def _has_acl_file_on_disk(self) -> bool:
        if self.underlying_disk is self.memory:
            return self.memory.exists(self.config.path("aclfile"))
        # With `config_file`, the ACL file may be the one that the user deploys.
        return not self.config.config_file
