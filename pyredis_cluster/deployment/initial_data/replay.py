"""Runs the commands of a text file, and reports those that fail."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.initial_data import advice
from pyredis_cluster.deployment.initial_data.command_file import LineError
from pyredis_cluster.deployment.local_client import LocalClient
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.declarations.command import ADMIN
from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_SKIPPED: Final = frozenset({b"auth", b"hello", b"save", b"bgsave", b"bgrewriteaof", b"quit", b"exit"})
"""Commands that are ignored. Scripts for redis-cli often have them, and they do not change the data."""
_REFUSED: Final = frozenset(
    {
        *("subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"),
        *("client|reply", "script|debug", "reset", "migrate", "ft.config", "ft.config|set"),
    }
)
"""Commands that are refused, as administrative ones are, because they change something other than data."""


class CommandFileClient(LocalClient):
    """Runs the commands of one file. Blocking commands return at once, as they do in a transaction.

    `on_error` is called for each command that fails, and may raise an exception.
    """

    def __init__(self, server: Server, on_error: Callable[[LineError], None]) -> None:
        super().__init__(server)
        self._on_error = on_error
        self._session.deny_blocking = True
        self._transaction_lines: list[int] = []
        """The line numbers of an open MULTI and of its commands."""

    async def run_line(self, number: int, argv: list[bytes]) -> None:
        """Run the command at line `number`, and report its errors to `on_error`."""
        if argv[0].lower() in _SKIPPED:
            return
        if name := _find_refused_name(argv, self._server):
            self._on_error(
                LineError(
                    number,
                    f"{name} cannot be part of the initial data, because it is not a data command: remove it",
                )
            )
            return
        self._send(argv)
        if not self._session.out:  # A long script replies later, after the event loop has run.
            await until(lambda: bool(self._session.out), math.inf, "")
        reply = self._receive()
        is_error = isinstance(reply, hiredis.ReplyError)
        if argv[0].lower() == b"exec" and not is_error:
            self._check_transaction(number, reply)
        elif (error := _find_error(reply)) is not None:
            self._on_error(LineError(number, self._add_advice(error, argv)))
        if self._session.transaction is None:
            self._transaction_lines.clear()
        elif not is_error:
            self._transaction_lines.append(number)

    def finish(self) -> None:
        """Report a MULTI that is still open at the end of the file."""
        if self._transaction_lines:
            self._on_error(
                LineError(self._transaction_lines[0], "MULTI has no EXEC: add EXEC, or remove the MULTI")
            )

    def _check_transaction(self, number: int, replies: list[object] | None) -> None:
        """Report an aborted transaction, or each error in the reply of EXEC with the line of its command."""
        if replies is None:
            self._on_error(
                LineError(number, "the transaction was aborted, because a watched key has changed")
            )
            return
        for line_number, reply in zip(self._transaction_lines[1:], replies, strict=True):
            if (error := _find_error(reply)) is not None:
                self._on_error(LineError(line_number, error))

    def _add_advice(self, error: str, argv: list[bytes]) -> str:
        """Return the error message, with a hint for the user if the command is unknown."""
        if error.startswith("ERR unknown command"):
            return f"{error}. {advice.explain_unknown_command(argv, self._server)}".strip()
        return error


def is_data_command(argv: list[bytes], server: Server) -> bool:
    """Return whether a file may run this command, which means that it is neither skipped nor refused."""
    return argv[0].lower() not in _SKIPPED and not _find_refused_name(argv, server)


def _find_refused_name(argv: list[bytes], server: Server) -> str | None:
    """Return the command's name if it is not allowed in initial data, or else None."""
    entry = server.state.table.find(argv)
    if entry is None:
        return None
    name = entry.command.name.lower()
    if entry.command.flags & ADMIN or name in _REFUSED:
        return name.upper().replace("|", " ")
    return None


def _find_error(reply: object) -> str | None:
    """Return the first error in a reply, or None. Commands such as TS.MADD put errors into a list."""
    parts = reply if isinstance(reply, list) else [reply]
    for part in parts:
        if isinstance(part, hiredis.ReplyError):
            return str(part).strip()
    return None
