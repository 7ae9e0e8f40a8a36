"""CLIENT MAINT_NOTIFICATIONS, which servers have only if they were started with `maint-notifications yes`."""

from __future__ import annotations

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    LOADING,
    NOSCRIPT,
    STALE,
    Category,
    Handler,
    HandlerOf,
)
from pyredis_cluster.execution.declarations.group import Additions
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.execution.maintenance.notifier import ENDPOINT_TYPES, NO_ENDPOINT, notifier_of
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.reply import OK, Replies, Reply, Status, encode

maintenance = Additions("connection", Category.CONNECTION)

_ALL_VERSIONS = "6.2.0"
_NEEDS_RESP3 = "ERR maintenance notifications need RESP3, see HELLO"
_BAD_ENDPOINT_TYPE = f"ERR moving-endpoint-type is one of {b', '.join(ENDPOINT_TYPES).decode()}"
_HELP = (
    Status(b"MAINT_NOTIFICATIONS (ON|OFF) [MOVING-ENDPOINT-TYPE <type>]"),
    Status(b"    Control notifications about maintenance for the current connection."),
)


@maintenance.command(
    "CLIENT MAINT_NOTIFICATIONS",
    arity=-3,
    flags=NOSCRIPT | LOADING | STALE,
    since=_ALL_VERSIONS,
    syntax="<ON | OFF> [MOVING-ENDPOINT-TYPE type]",
    summary="Turns maintenance notifications on or off for this client.",
)
def client_maint_notifications(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT MAINT_NOTIFICATIONS <ON | OFF> [MOVING-ENDPOINT-TYPE type]

    `OK`, followed by the notifications that the client has missed. `type` selects the form of the new address
    in MOVING notifications. Raises an error for ON in RESP2.
    """
    notifier, session = notifier_of(call.server), call.session
    switch, endpoint_type = argv[2].upper(), _endpoint_type(argv[3:])
    if switch == b"OFF":
        notifier.unsubscribe(session)
        return OK
    if switch != b"ON":
        raise CommandError(SYNTAX_ERROR)
    if session.resp != 3:
        raise CommandError(_NEEDS_RESP3)
    missed = notifier.subscribe(session, endpoint_type)
    if not session.is_running:
        return Replies([OK, *missed])
    # This command may be running inside EXEC. The session delays pushes until EXEC's reply is complete.
    for push in missed:
        session.send_push(encode(push, 3))
    return OK


def _endpoint_type(options: list[bytes]) -> bytes:
    if not options:
        return NO_ENDPOINT
    if len(options) != 2 or options[0].upper() != b"MOVING-ENDPOINT-TYPE":
        raise CommandError(SYNTAX_ERROR)
    if options[1].lower() not in ENDPOINT_TYPES:
        raise CommandError(_BAD_ENDPOINT_TYPE)
    return options[1].lower()


@around
def _with_help(handler: HandlerOf[list[Status]], call: Call, argv: list[bytes]) -> Reply:
    lines = handler(call, argv)
    # Insert the new lines before the last two, which describe the subcommand HELP.
    return [*lines[:-2], *_HELP, *lines[-2:]]


@around
def _with_unsubscribe(handler: Handler, call: Call, argv: list[bytes]) -> Reply:
    notifier_of(call.server).unsubscribe(call.session)
    return handler(call, argv)


maintenance.since(_ALL_VERSIONS, "CLIENT HELP", wrap=_with_help)
maintenance.since(_ALL_VERSIONS, "RESET", wrap=_with_unsubscribe)
