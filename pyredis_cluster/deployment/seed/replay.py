"""Runs the commands of a seed file, and stops at the first that fails."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.local_client import LocalClient
from pyredis_cluster.deployment.seed.command_file import LineError
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.declarations.command import ADMIN
from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_SKIPPED: Final = frozenset({b"auth", b"hello", b"save", b"bgsave", b"bgrewriteaof", b"quit", b"exit"})
"""Scripts for redis-cli often have these, and they make no difference to the data."""
_REFUSED: Final = frozenset(
    {
        *("subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"),
        *("client|reply", "script|debug", "reset", "migrate", "ft.config", "ft.config|set"),
    }
)
"""Like administrative commands, these have an effect that a seed cannot hold."""


class Replay(LocalClient):
    """The client for one file. Blocking commands return at once, as they do in a transaction."""

    def __init__(self, server: Server) -> None:
        super().__init__(server)
        self._session.deny_blocking = True
        self._transaction: list[int] = []
        """The line numbers of an open MULTI and of its commands."""

    async def run_line(self, number: int, argv: list[bytes]) -> None:
        """Run the command of a line. Raises LineError."""
        if argv[0].lower() in _SKIPPED:
            return
        self._require_data_command(number, argv)
        self._send(argv)
        if not self._session.out:  # A long script lets the event loop run.
            await until(lambda: bool(self._session.out), math.inf, "")
        reply = self._receive()
        if argv[0].lower() == b"exec" and not isinstance(reply, hiredis.ReplyError):
            self._check_transaction(number, reply)
        _require_success(number, reply)
        if self._session.transaction is None:
            self._transaction.clear()
        else:
            self._transaction.append(number)

    def finish(self) -> None:
        """Call this at the end of the file. Raises LineError."""
        if self._transaction:
            raise LineError(self._transaction[0], "MULTI has no EXEC")

    def _require_data_command(self, number: int, argv: list[bytes]) -> None:
        entry = self._server.state.table.find(argv)
        if entry is None:
            return
        name = entry.command.name.lower()
        if entry.command.flags & ADMIN or name in _REFUSED:
            shown = name.upper().replace("|", " ")
            raise LineError(number, f"{shown} cannot be part of a seed, which holds only data")

    def _check_transaction(self, number: int, replies: list[object] | None) -> None:
        if replies is None:
            raise LineError(number, "the transaction was aborted, because a watched key has changed")
        for queued_at, reply in zip(self._transaction[1:], replies, strict=True):
            _require_success(queued_at, reply)


def _require_success(number: int, reply: object) -> None:
    """Commands such as TS.MADD report an error for each of their parts."""
    parts = reply if isinstance(reply, list) else [reply]
    for part in parts:
        if isinstance(part, hiredis.ReplyError):
            raise LineError(number, str(part).strip())
