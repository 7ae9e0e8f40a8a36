"""The server of a test's node, which never writes to the user's configuration."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from pyredis_cluster.server.server import Server
from pyredis_cluster.testing.simulation.disk import SimulatedDisk

CONFIG_FILE: Final = "/redis.conf"
SAVED_ACL_FILE: Final = "/saved.acl"


class NodeServer(Server):
    """Keeps its redis.conf on the disk `memory`. Unless `dir` is set, that also has all its other files."""

    memory: SimulatedDisk
    build_config_text: Callable[[], bytes]

    def read_config_file(self) -> bytes | None:
        """Return the content of the node's own redis.conf; None if it has none."""
        return self.build_config_text() if self.config.config_file else None

    def write_config_file(self, content: bytes) -> None:
        """Replace the node's own redis.conf. Raises OSError."""
        self.memory.replace_content(CONFIG_FILE, content)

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
            self.memory.replace_content(SAVED_ACL_FILE, content)

    @property
    def _has_acl_file_on_disk(self) -> bool:
        if self.underlying_disk is self.memory:
            return self.memory.exists(self.config.path("aclfile"))
        # With `config_file`, the ACL file may be the one that the user deploys.
        return not self.config.config_file
