"""A node of `pyredis-cluster up` that runs in this process. Clients can end it and start it again."""

from __future__ import annotations

import math
from collections.abc import Callable

from pyredis_cluster.cli.up.data import UpServer
from pyredis_cluster.server.groups.restart import Restart
from pyredis_cluster.testing.events import Timeline, observe


class LocalNode:
    """A node that clients can end and start again.

    `make` is called at each start to create a server from the node's files. `replaced` is called with the old
    and the new server when the node is started again. Exceptions from `make` are not caught.
    """

    def __init__(
        self,
        host: str,
        port: int,
        make: Callable[[], UpServer],
        replaced: Callable[[UpServer, UpServer], None],
    ) -> None:
        self.host = host
        self.port = port
        self._make = make
        self._replaced = replaced
        self._timeline: Timeline | None = None
        self.restart = Restart(self.start)
        self.server = self._new_server()

    def _new_server(self) -> UpServer:
        server = self._make()
        server.stopping.start_again = self.restart.after
        return server

    def report_to(self, timeline: Timeline | None) -> None:
        """From now on, add the events of this node to `timeline`; with None, report them nowhere."""
        self._timeline = timeline
        self.server.state.observer = None
        if timeline is not None:
            observe(self.server, timeline, f"{self.host}:{self.port}")
            self.server.stopping.on_stop.append(lambda: self._note("is stopped"))

    def _note(self, what: str) -> None:
        if self._timeline is not None:
            self._timeline.note(f"{self.host}:{self.port}", what)

    def renew(self) -> None:
        """Replace the server, which has ended, by one that is not started yet."""
        self.server = self._new_server()

    @property
    def is_up(self) -> bool:
        """Whether the server runs."""
        return not self.server.stopped.is_set()

    def kill(self) -> None:
        """End the server at once, without saving."""
        self.server.stopping.kill()
        self._note("is killed")

    async def start(self) -> None:
        """Start the server again from its files. Raises StartError."""
        self.restart.cancel()
        ended = self.server
        self.renew()
        self._replaced(ended, self.server)
        self.report_to(self._timeline)
        self._note("starts")
        await self.server.start()

    def pause(self, seconds: float = math.inf) -> None:
        """Stop serving clients for some seconds, or until `resume` is called."""
        self.server.freeze(seconds * 1000)
        self._note("pauses" if math.isinf(seconds) else f"pauses for {seconds:g} s")

    def resume(self) -> None:
        """Serve clients again after `pause`."""
        if self.server.freezer.is_paused:
            self._note("resumes")
        self.server.freezer.thaw()
