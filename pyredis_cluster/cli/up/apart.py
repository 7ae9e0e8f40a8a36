"""FAULT RESET, WAIT, MIGRATE and EVENTS for a node that has a process of its own."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.execution.interfaces.server_group import Control
from pyredis_cluster.protocol.errors import CommandError

if TYPE_CHECKING:
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.protocol.reply import Reply


class ControlOfProcess(Control):
    """Refuses whatever needs the other nodes. `ask` asks the parent process for their story."""

    def __init__(self, ask: Callable[[], None]) -> None:
        self._ask = ask
        self._waiting: deque[Callable[[Reply], object]] = deque()

    def reset(self, asking: Client, done: Callable[[Reply], object]) -> None:
        raise _refusal("start the other nodes again", "leave that option out")

    def wait(self, limit_ms: int, done: Callable[[Reply], object]) -> None:
        raise _refusal("see the state of the others", "repeat `pyredis-cluster status` until it succeeds")

    def migrate(self, slots: range, port: int, done: Callable[[Reply], object], *, half: bool) -> None:
        raise _refusal("change the slots of the others", "use `pyredis-cluster cluster reshard`")

    def events(self, done: Callable[[Reply], object]) -> None:
        self._waiting.append(done)
        self._ask()

    def take_story(self, lines: list[str]) -> None:
        """Take the answer to the oldest call of `ask`."""
        self._waiting.popleft()([line.encode() for line in lines])


def _refusal(what: str, remedy: str) -> CommandError:
    return CommandError(f"ERR with --processes, a node cannot {what}: {remedy}")
