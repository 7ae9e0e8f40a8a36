"""One node of `pyredis-cluster up --processes`: the process that `processes.py` starts.

Lines of its standard input are, in this order: its options as JSON; START; GO, once all nodes are ready; and
`STOP SIGNAL` to save its data and end, which may come at any time and several times. `STORY LINES` answers
WANTS_STORY, with a JSON list. The end of the input ends the node in any case.

Lines of its standard output are JSON, `[event, details]`: LOADED (the program is imported), STARTED, READY,
FAILED, HINDERED whenever the obstacle to being ready changes, and UNSAVED if the node keeps running after
STOP because its data cannot be saved. After GO come HAPPENED for each event of the node, and WANTS_STORY for
FAULT EVENTS.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
import threading
from collections.abc import Callable
from dataclasses import asdict
from typing import Any, Final

from pyredis_cluster.cli.redis_server import handle_signals, limit_clients, own_process, run_loop
from pyredis_cluster.cli.up.apart import ControlOfProcess
from pyredis_cluster.cli.up.data import UpServer
from pyredis_cluster.cli.up.local import shutdown_options, start_failure
from pyredis_cluster.cli.up.logs import Lines, start_log
from pyredis_cluster.cli.up.member import LocalNode
from pyredis_cluster.cli.up.obstacles import Obstacle, obstacle_of
from pyredis_cluster.cli.up.options import NodePlan, UpOptions, node_config
from pyredis_cluster.cli.up.report import report_of
from pyredis_cluster.cli.up.sentinels import sentinel_config
from pyredis_cluster.cli.up.shape import Shape, UpError
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.server.groups.readiness import hasten, is_ready, serve_at_once
from pyredis_cluster.testing.events import Timeline

START: Final = "start"
GO: Final = "go"
STOP: Final = "stop"
LOADED: Final = "loaded"
STARTED: Final = "started"
READY: Final = "ready"
HINDERED: Final = "hindered"
FAILED: Final = "failed"
UNSAVED: Final = "unsaved"
HAPPENED: Final = "happened"
WANTS_STORY: Final = "wants story"
STORY: Final = "story"

_POLL_S = 0.01
_HASTEN_S = 0.1
_ENCODING = "latin-1"


def to_json(options: UpOptions, node: NodePlan) -> str:
    """The options and the plan of a node, as a line for its process."""
    words = asdict(options)
    words["directives"] = options.directives.decode(_ENCODING)
    return json.dumps([words, asdict(node)])


def from_json(line: str) -> tuple[UpOptions, NodePlan]:
    """The options and the plan in a line that `to_json` made."""
    words, node = json.loads(line)
    words["shape"] = Shape(**words["shape"])
    words["bind"] = tuple(words["bind"])
    words["directives"] = words["directives"].encode(_ENCODING)
    return UpOptions(**words), NodePlan(**node)


class _Input:
    """Puts the lines of standard input into a queue, and an empty line when the input ends.

    For a STOP line it calls `stop` instead, and for a STORY line `story`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.lines: asyncio.Queue[str] = asyncio.Queue()
        self.stop: Callable[[str], object] = lambda signal_name: self.lines.put_nowait("")
        self.story: Callable[[list[str]], object] = lambda lines: None
        # Not every event loop can watch standard input, so a thread reads it. It uses os.read because
        # `sys.stdin` has a lock, for which the interpreter would wait at exit.
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        rest = b""
        while True:
            try:
                data = os.read(0, 1 << 16)
            except OSError:
                data = b""
            *lines, rest = (rest + data).split(b"\n")
            for line in lines:
                self._put(line.decode())
            if not data:
                self._put("")
                return

    def _put(self, line: str) -> None:
        # `call_soon_threadsafe` raises RuntimeError if the node has ended and closed its event loop.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._take, line)

    def _take(self, line: str) -> None:
        word, _, argument = line.partition(" ")
        if word == STOP:
            self.stop(argument)
        elif word == STORY:
            self.story(json.loads(argument))
        else:
            self.lines.put_nowait(line)


def _tell(event: str, details: Any = None) -> None:
    # Printing fails if the process that started this one, and reads its output, was killed.
    try:
        print(json.dumps([event, details]), flush=True)
    except OSError:
        return


async def _run(loop: asyncio.AbstractEventLoop) -> int:
    told = _Input(loop)
    first = await told.lines.get()
    if not first:
        return 0
    try:
        node = _Node(loop, *from_json(first))
    except UpError as error:
        _tell(FAILED, str(error))
        return 1
    told.stop, told.story = node.stop, node.control.take_story
    _tell(LOADED)
    life = loop.create_task(_serve(node, told.lines))
    ended = loop.create_task(node.wait_until_ended())
    await asyncio.wait((life, ended), return_when=asyncio.FIRST_COMPLETED)
    ended.cancel()
    if life.done():
        if life.result():
            return life.result()
        # End even if the data cannot be saved: the process that started this one is gone, so nobody can ask
        # for another try.
        return node.server.stopping.exit_code if node.stop() else 1
    life.cancel()
    return node.server.stopping.exit_code


class _Node:
    """The server of this process. Raises UpError if its configuration is refused."""

    def __init__(self, loop: asyncio.AbstractEventLoop, options: UpOptions, plan: NodePlan) -> None:
        self.options = options
        self.output = Lines()
        self._loop = loop
        self._plan = plan
        self.control = ControlOfProcess(lambda: _tell(WANTS_STORY))
        self._member = LocalNode(options.host, plan.port, self._make, lambda ended, started: None)

    @property
    def server(self) -> UpServer:
        """The server, which DEBUG RESTART replaces."""
        return self._member.server

    def _make(self) -> UpServer:
        config = (sentinel_config if self._plan.is_sentinel else node_config)(self.options, self._plan)
        log, self.warnings = start_log(config, self._plan, self.output)
        limit_clients(config, log)
        server = UpServer(config, self._loop, log=log)
        server.shows_logo = config.flag("always-show-logo")
        handle_signals(self._loop, log, self.stop)
        own_process(self._loop, server)
        if server.state.faults is not None:
            server.state.faults.control = self.control
        return server

    def report_events(self) -> None:
        """From now on, tell the process that started this one the events of the node."""
        timeline = Timeline(self._loop.time)
        timeline.listeners.append(lambda event: _tell(HAPPENED, [event.what, event.is_error]))
        self._member.report_to(timeline)

    def stop(self, signal_name: str = "") -> bool:
        """Save the data and end the server. Returns False if it goes on, because it cannot save."""
        self._member.restart.cancel()
        keeps = self.options.directory is not None
        if not keeps:
            self.server.log.set_level("nothing")
        self.warnings.take()
        save, force = shutdown_options(self.server.config, signal_name, keeps=keeps)
        if self.server.shutdown(save=save, now=True, force=force):
            return True
        _tell(UNSAVED, self.warnings.take())
        return False

    async def wait_until_ended(self) -> None:
        """Wait until the server has ended, and is not started again."""
        await self.server.stopped.wait()
        while (waiting := self._member.restart.waiting) is not None:
            await asyncio.wait([waiting])
            await self.server.stopped.wait()


async def _serve(node: _Node, lines: asyncio.Queue[str]) -> int:
    """Start the node and report its progress. Returns 1 if the start failed, or 0 at the end of the input."""
    server, options, output, warnings = node.server, node.options, node.output, node.warnings
    line = await lines.get()
    if not line:
        return 0
    try:
        await server.start()
    except StartError:
        _tell(FAILED, start_failure(options.host, server.config.client_port, warnings.take()))
        return 1
    if line.endswith("1"):
        serve_at_once(server)
    _tell(STARTED)
    ports = options.shape.ports
    is_told = False
    until_hasten_s = 0.0
    obstacle = Obstacle()
    while lines.empty():
        if not is_told and is_ready(server, ports) and server.is_kept:
            is_told = True
            _tell(READY, asdict(report_of(server)))
        if until_hasten_s <= 0:
            hasten(server)
            until_hasten_s = _HASTEN_S
            if (found := Obstacle(obstacle_of(server), warnings.recent)) != obstacle:
                _tell(HINDERED, obstacle := found)
        await asyncio.sleep(_POLL_S)
        until_hasten_s -= _POLL_S
    if server.sentinel is not None:
        # Do not print the log lines in which sentinels name the servers that they watch: the table that `up`
        # prints shows these servers.
        output.keep_only(0)
    output.release()
    node.report_events()
    while await lines.get():
        pass
    return 0


def main() -> int:
    """Run a node. Returns the exit code."""
    return run_loop(_run)


if __name__ == "__main__":
    sys.exit(main())
