"""Lets the command FAULT act on all nodes of a deployment."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal, Protocol

from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.clients.client import Client

Operation = Literal[
    "kill", "stop", "start", "kill_and_start", "restart", "pause", "resume",
    "add", "remove", "replace", "fail_over", "migrate",
    "partition", "heal", "advance", "freeze",
    "reset", "snapshot", "restore", "wait", "events",
]  # fmt: skip
"""`deployment/control/operations.py` has the arguments and the reply of each."""

IMMEDIATE: Final[frozenset[Operation]] = frozenset({"kill", "pause", "resume", "partition", "heal", "freeze"})
"""The operations that never wait if all nodes run in this process."""


@dataclass(slots=True)
class StartOptions:
    """The options with which FAULT starts or adds a node."""

    redis_version: str | None = None
    valkey_version: str | None = None
    config: dict[str, str | tuple[()]] = field(default_factory=dict)
    """An empty tuple removes the lines of a directive."""
    port: int | None = None
    lose_files: bool = False
    loading_ms: int = 0


class Control(Protocol):
    """The deployment to which a server belongs."""

    is_local: bool
    """Whether all nodes run in this process."""

    def perform(self, operation: Operation, arguments: Sequence[object]) -> Reply:
        """Carry out an immediate operation on local nodes, and return the reply, which may be an error."""

    def begin(
        self,
        asking: Client,
        operation: Operation,
        arguments: Sequence[object],
        done: Callable[[Reply], object],
    ) -> None:
        """Begin an operation. `done` gets the reply, or NO_REPLY after a bug.

        If a reset starts the server of `asking` again, the client moves to the new server, and gets the reply
        there instead.
        """


def replacement_reply(port: int, closed: int) -> dict[bytes, int]:
    """The reply of FAULT NODE REPLACE: the successor's port, and how many connections had to be closed."""
    return {b"port": port, b"closed": closed}
