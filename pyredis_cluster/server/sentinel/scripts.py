"""Runs the scripts of a sentinel. `SentinelCore` decides which script runs, when, and for how long."""

from __future__ import annotations

import errno
import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.sentinel.core import SentinelCore
    from pyredis_cluster.sentinel.ready import StartScript
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.system import Process, Programs

_NO_ROOM = frozenset((errno.EAGAIN, errno.ENOMEM, errno.EMFILE, errno.ENFILE))
_CANNOT_BE_EXECUTED = 2
"""The exit code of Redis's child process if the script cannot be started."""


class SentinelScripts:
    """The running scripts. The sentinel's timer regularly checks which have ended, as in Redis."""

    def __init__(self, server: Server, core: SentinelCore, programs: Programs) -> None:
        self._server = server
        self._core = core
        self._programs = programs
        self._running: dict[int, Process] = {}

    def start(self, request: StartScript) -> None:
        """Start a script in the working directory (`dir`). Tell the sentinel logic whether that worked."""
        arguments = [os.fsdecode(word) for word in request.argv]
        config = self._server.config
        try:
            script = config.locate(config.in_directory(arguments[0]))
            process = self._programs.start(script, arguments, config.present_path("dir"))
        except (OSError, ValueError) as error:
            if isinstance(error, OSError) and error.errno in _NO_ROOM:
                self._core.script_not_started(request.script_id)
            else:
                self._core.script_ended(request.script_id, _CANNOT_BE_EXECUTED, 0)
            return
        self._running[request.script_id] = process
        self._core.script_started(request.script_id, process.pid)

    def kill(self, script_id: int) -> None:
        """Kill a script."""
        process = self._running.get(script_id)
        if process is not None:
            process.kill()

    def look(self) -> None:
        """Tell the sentinel logic (`SentinelCore`) which scripts have ended."""
        for script_id, process in list(self._running.items()):
            code = process.poll()
            if code is not None:
                del self._running[script_id]
                self._core.script_ended(script_id, max(code, 0), max(-code, 0))

    def close(self) -> None:
        """Stop watching the running scripts, as the sentinel is shutting down. The scripts continue."""
        for process in self._running.values():
            process.abandon()
        self._running.clear()
