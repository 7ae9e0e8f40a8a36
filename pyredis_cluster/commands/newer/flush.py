"""Changes to FLUSHALL and FLUSHDB."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import (
    Handler,
)
from pyredis_cluster.protocol.reply import Reply

server = Additions("server")


def _invalidates_first(handler: Handler) -> Handler:
    """Wrap FLUSHALL and FLUSHDB: with client-side caching, the calling client gets the invalidation message
    before the reply.

    Redis 7.4 does so, except within a transaction or a script.
    """

    def run(call: Call, argv: list[bytes]) -> Reply:
        reply = handler(call, argv)
        session = call.session
        tracking = call.server.tracking
        if tracking is not None and session.transaction is None and not session.is_script:
            tracking.send_own_flush(session)
        return reply

    return run


server.since("7.4.0", "FLUSHALL", "FLUSHDB", wrap=_invalidates_first)
