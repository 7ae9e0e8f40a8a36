"""Internal connections of Redis 8: nodes log in to each other with a secret from the cluster bus."""

from __future__ import annotations

from binascii import crc_hqx
from hmac import compare_digest
from typing import Final

from pyredis_cluster.commands.newer.debug import with_subcommands
from pyredis_cluster.execution.additions import Additions, around
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply

INTERNAL_USER: Final = b"internal connection"

_HELP: Final = """
INTERNAL_SECRET
    Return the CRC16 of the secret that the nodes of the cluster share.
MARK-INTERNAL-CLIENT [UNMARK]
    Treat this connection as one from another node, or stop doing so.
"""

connection = Additions("connection")


def _auth(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """AUTH "internal connection" secret

    `OK`. The client has all permissions from now on. Other AUTH requests go to the handler `older`.
    """
    if len(argv) != 3 or argv[1] != INTERNAL_USER:
        return older(call, argv)
    server, session = call.server, call.session
    if server.cluster is None:
        raise CommandError("ERR Cannot authenticate as an internal connection on non-cluster instances")
    if not argv[2] or not compare_digest(argv[2], server.cluster.internal_secret):
        raise CommandError("WRONGPASS invalid internal password")
    session.user = server.users.superuser
    session.is_authenticated = session.is_internal = True
    server.authentication.update(session)
    return OK


def _debug(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """DEBUG <INTERNAL_SECRET | MARK-INTERNAL-CLIENT [UNMARK]>

    INTERNAL_SECRET: the CRC-16 of the secret with which nodes log in to each other. MARK-INTERNAL-CLIENT:
    `OK`; this connection now counts as internal, or with UNMARK no longer does. Other subcommands go to the
    handler `older`.
    """
    match [word.lower() for word in argv[1:]]:
        case [b"internal_secret"]:
            if call.server.cluster is None:
                raise CommandError("ERR Internal secret is missing")
            return crc_hqx(call.server.cluster.internal_secret, 0)
        case [b"mark-internal-client"] | [b"mark-internal-client", b"unmark"]:
            call.session.is_internal = len(argv) == 2
            return OK
    return older(call, argv)


connection.since("8.0.0", "AUTH", wrap=around(_auth))
connection.since("8.0.0", "DEBUG", wrap=with_subcommands(_debug, _HELP))
