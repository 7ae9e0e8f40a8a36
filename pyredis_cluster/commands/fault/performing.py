"""Passes a subcommand of FAULT on to the deployment, and replies when that has acted."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.control import Operation
from pyredis_cluster.execution.waiting.blocking import Blocked
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, Reply

_BY_ITSELF = "ERR this server was started by itself: start it with `up`, `run` or in a test"
_IN_TRANSACTION = "ERR this subcommand has to wait, which is not possible inside a transaction"


def perform(call: Call, argv: list[bytes], operation: Operation, *arguments: object) -> Reply:
    """The reply of an operation, now or later. Raises CommandError."""
    control = call.server.faults.control if call.server.faults is not None else None
    if control is None:
        raise CommandError(_BY_ITSELF)
    if not control.is_immediate(call.session, operation, arguments):
        return reply_later(call, argv, lambda done: control.begin(call.session, operation, arguments, done))
    if isinstance(reply := control.perform(operation, arguments), CommandError):
        raise reply
    return reply


def reply_later(call: Call, argv: list[bytes], begin: Callable[[Callable[[Reply], object]], None]) -> Reply:
    """Start an operation by calling `begin`, and block the client until the operation has a result.

    `begin` gets a function, which the operation calls with the reply for the client. NO_REPLY, which a
    bug in the operation causes, closes the connection. Raises CommandError inside a transaction.
    """
    server, session = call.server, call.session
    if session.deny_blocking:
        raise CommandError(_IN_TRANSACTION)

    def finish(reply: Reply) -> None:
        if reply is NO_REPLY:
            session.close(after_flush=False)
        elif session.blocked is not None:  # None if the client has disconnected
            session.unblock(reply)

    # The result may arrive while another server in this process is running. With `call_later`, this server
    # sends the reply from its own callback, or not at all if it was stopped meanwhile.
    begin(lambda reply: server.host.call_later(0, finish, reply))
    entry = server.table.find(argv)
    assert entry is not None
    if session.blocked is None and not session.is_closing:
        session.become_blocked(Blocked(entry, argv, [], None, None))
    return NO_REPLY
