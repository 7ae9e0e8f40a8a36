"""Controls the other servers of the same process, for tests that use the command FAULT."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Protocol

from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.execution.maintenance.replacement import Schedule


class ServerGroup(Protocol):
    """The servers of one process, including this one, identified by their ports.

    All methods raise CommandError if no server has that port or if its state does not allow the action.
    """

    def kill(self, port: int) -> None:
        """End a server at once, like a killed process: nothing is saved and no other server is told."""

    def start(self, port: int, done: Callable[[Reply], object]) -> None:
        """Start a server that has ended, with its data on disk.

        `done` gets OK when it is ready, or an error.
        """

    def pause(self, port: int, duration_ms: float) -> None:
        """Pause a server for that long, like a process that got SIGSTOP."""

    def resume(self, port: int) -> None:
        """End the pause of a server."""

    def replace(self, port: int, schedule: Schedule, done: Callable[[Reply], object]) -> None:
        """Replace a server, with maintenance notifications. `done` gets the result, or an error."""

    def partition(self, ports: Collection[int], *, one_way: bool) -> None:
        """Stop all data between these servers and all others.

        With `one_way`, only data from these servers to the others is stopped.
        """

    def advance(self, duration_ms: float, done: Callable[[Reply], object]) -> None:
        """Advance the clocks of all servers.

        `done` gets OK after everything due in that time has happened.
        """

    def heal(self) -> int:
        """End all faults and pauses of all servers. Returns the number of faults."""


class Control(Protocol):
    """What a test suite does with all its servers together. `done` gets the reply for the client.

    The methods raise CommandError if these servers cannot do it.
    """

    def reset(self, asking: Client, done: Callable[[Reply], object]) -> None:
        """Return to the state after the start.

        If the server of `asking` is started again, its connection moves to the new server, and gets the reply
        there instead of by `done`.
        """

    def wait(self, limit_ms: int, done: Callable[[Reply], object]) -> None:
        """Wait until the running servers agree on their roles, serve all slots, and are in sync."""

    def migrate(self, slots: range, port: int, done: Callable[[Reply], object], *, half: bool) -> None:
        """Move slots to the primary on `port`, or to the next primary if that is 0.

        With `half`, stop when half of the keys of each slot have moved.
        """

    def events(self, done: Callable[[Reply], object]) -> None:
        """Return the latest events of all servers, one line for each."""


def replacement_reply(port: int, closed: int) -> dict[bytes, int]:
    """The reply of FAULT NODE REPLACE: the successor's port, and how many connections had to be closed."""
    return {b"port": port, b"closed": closed}
