"""Saves the state of a sentinel in sentinel.conf, as CONFIG REWRITE would."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from pyredis_cluster.config.rewrite import SentinelState, rewritten

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.system import Disk


class SentinelFile:
    """The configuration file of a sentinel."""

    def __init__(self, state: ServerState, disk: Disk) -> None:
        self._state = state
        self._disk = disk
        self._path = state.config.config_file

    def save(self, lines: SentinelState) -> None:
        """Replace the `sentinel` lines of the file by `lines`, and keep the other lines.

        The file is replaced atomically, and the new one is synced when this returns. Raises OSError.
        """
        config = self._state.config
        content = rewritten(self._content(), config, self._state.users.config_lines(), sentinel=lines)
        self._disk.replace_content(self._path, content)
        # Sync the directory again, because `replace_content` ignores errors of that sync. The file records
        # the epochs in which this sentinel voted, which must survive a power failure.
        self._disk.sync_directory(os.path.dirname(self._path) or ".")

    def _content(self) -> bytes:
        try:
            return bytes(self._disk.read(self._path))
        except FileNotFoundError:
            return b""
