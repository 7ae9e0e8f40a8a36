"""What commands and sessions need from the process that runs the server, such as timers and connections."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.execution.interfaces.migration import Migration, Outcome


class Timer(Protocol):
    """A scheduled call."""

    def cancel(self) -> None:
        """Cancel the scheduled call."""


class Log(Protocol):
    """The log of a server. Its methods never raise."""

    def debug(self, message: str) -> None:
        """Log details for developers."""

    def verbose(self, message: str) -> None:
        """Log details that are rarely useful."""

    def notice(self, message: str) -> None:
        """Log events that operators want to know."""

    def warning(self, message: str) -> None:
        """Log problems that operators must know."""


class Host(Protocol):
    """The process that runs a server."""

    @property
    def log(self) -> Log:
        """The server's log."""

    @property
    def is_running_inline(self) -> bool:
        """Whether this request runs in the thread of its client instead of that of the event loop."""

    def call_later(self, delay_ms: float, callback: Callable[..., object], *args: Any) -> Timer:
        """Call `callback` once, after `delay_ms` milliseconds."""

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        """Call `callback` in the next turn of the event loop, even while `hold_background` stops timers."""

    def stall(self, on: bool) -> None:
        """If `on`, stop all reading, writing and timers, like a process that computes; else resume."""

    def hold_background(self, on: bool) -> None:
        """If `on`, stop all timers of this server and the processing of its primary's stream; else resume.

        Clients and the cluster bus are still served. Timers that became due meanwhile fire on resuming.
        """

    def pause_cron(self, on: bool) -> None:
        """Stop or resume the periodic tasks of this server (DEBUG PAUSE-CRON)."""

    def freeze(self, duration_ms: float) -> None:
        """Stop all reading, writing and timers for `duration_ms`, like a process that got SIGSTOP."""

    def thaw(self) -> None:
        """End `freeze` before its time."""

    def migrate(self, request: Migration, done: Callable[[Outcome], None]) -> Outcome | None:
        """Send keys to another server (MIGRATE). This server does nothing else until it has the answers.

        Returns the outcome if they come at once. Otherwise returns None, and calls `done` with the outcome
        before this server continues.
        """

    def ask_nodes(
        self, node_ids: Sequence[str], request: list[bytes], done: Callable[[list[object]], None]
    ) -> None:
        """Send a request to nodes of the cluster, and later call `done` with their replies.

        The reply of a node that cannot be reached is a CommandError.
        """

    def shutdown(self, *, save: bool | None, now: bool, force: bool) -> bool:
        """Shut the server down. Returns False if the server continues to run, because data would be lost.

        With `save` None, data is saved if there are save points. `now` does not wait for replicas, and
        `force` ends the server even if saving fails.
        """

    def crash(self, signal_name: str, message: str) -> None:
        """Stop the server at once, as if that signal had killed it: nothing is saved, no client gets a reply.

        If `signal_name` is empty, the program exits with code 1.
        """

    def restart(self, delay_ms: int, *, gracefully: bool) -> bool:
        """End the server, and start it again after `delay_ms`. Returns False if it goes on instead.

        `gracefully` ends it as SHUTDOWN NOW does; otherwise nothing is saved.
        """

    def abort_shutdown(self) -> bool:
        """Cancel a running shutdown. Returns whether there was one."""

    def read_config_file(self) -> bytes | None:
        """The content of the configuration file; None if the server was started without one."""

    def write_config_file(self, content: bytes) -> None:
        """Replace the configuration file atomically. Raises OSError."""

    def read_acl_file(self) -> bytes:
        """The content of the `aclfile`. Raises OSError."""

    def write_acl_file(self, content: bytes) -> None:
        """Replace the `aclfile` atomically. Raises OSError."""

    def secret_bits(self, count: int) -> int:
        """A number of `count` random bits that nobody can predict, for passwords."""

    def handler_failed(self, session: Client, error: Exception) -> None:
        """Log a bug that occurred while serving `session`, and close only this client."""

    def information(self) -> dict[str, str]:
        """Process data for INFO, by field name: pid, executable, listeners, CPU seconds, memory."""

    def memory_information(self) -> dict[str, str]:
        """The part of `information` that a memory report needs. It takes much less time."""
