"""The servers of `run` and `up --temporary`, which do not write to the ACL file that the user deploys."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.server.server import Server

_SAVED_ACL_FILE: Final = "saved-users.acl"


class TemporaryServer(Server):
    """Keeps the result of ACL SAVE in its own directory, which is deleted when the nodes stop."""

    def read_acl_file(self) -> bytes:
        """Return the result of the node's last ACL SAVE, or else the user's file. Raises OSError."""
        path = self.config.in_directory(_SAVED_ACL_FILE)
        return bytes(self.disk.read(path)) if self.disk.exists(path) else super().read_acl_file()

    def write_acl_file(self, content: bytes) -> None:
        """Store the result of ACL SAVE. Raises OSError."""
        self.disk.replace_content(self.config.in_directory(_SAVED_ACL_FILE), content)
