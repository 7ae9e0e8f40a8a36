"""WAIT and WAITAOF: clients that wait until replicas or the disk have their changes.

The replicas are counted again whenever one of them reports its offset. After the timeout, the client gets the
last count.

Source: replication.c of Redis 7.2, processClientsWaitingReplicas.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, Reply
from pyredis_cluster.replication.primary import acknowledged, on_disk

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.execution.waiting.blocking import Blocked


NO_AOF = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."


@dataclass(slots=True, frozen=True)
class Wish:
    """What a client waits for: the number of replicas that must have its changes, in memory or on disk."""

    offset: int
    replicas: int
    on_disk: bool = False
    """For WAITAOF: whether the replicas must have the changes on disk."""
    locally: bool = False
    """For WAITAOF: whether this server must have the changes on disk, too."""
    then: Callable[[], Reply] | None = None
    """For commands like CLUSTER SETSLOT: produces the reply after the wait. May raise CommandError."""


class Waits:
    """All clients of a server that use WAIT or WAITAOF."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._waiting: dict[Session, tuple[Wish, Blocked]] = {}

    def wait(self, session: Session, wish: Wish, timeout_ms: int) -> Reply:
        """Run WAIT or WAITAOF: reply at once if enough replicas have the changes or the client cannot block.

        Otherwise, return NO_REPLY, and send the count when enough replicas have them or the timeout ends.
        """
        count, is_enough = self._count(wish)
        return count if is_enough else self.block(session, wish, timeout_ms, count)

    def block(self, session: Session, wish: Wish, timeout_ms: int, timeout_reply: Reply) -> Reply:
        """Block a client until enough replicas have its changes, or the timeout ends.

        Returns NO_REPLY, or `timeout_reply` if the client may not block (inside MULTI or a script).
        """
        server = self._server
        reply = server.blocking.block(session, session.call.db, [], timeout_ms, timeout_reply)
        if reply is NO_REPLY and session.blocked is not None:
            self._waiting[session] = (wish, session.blocked)
            session.blocked.is_logged_at_end = server.version >= (7, 2)
            if server.replicas is not None:
                server.replicas.request_acknowledgements()
        return reply

    def _count(self, wish: Wish) -> tuple[Reply, bool]:
        """The reply that the client would get now, and whether the changes have reached enough servers."""
        server = self._server
        replicas = server.replicas if server.replicas is not None else ()
        if not wish.on_disk:
            count = acknowledged(replicas, wish.offset)
            return count, count >= wish.replicas
        count = on_disk(replicas, wish.offset)
        is_local = server.append_only is not None and server.append_only.synced_offset >= wish.offset
        return [int(is_local), count], count >= wish.replicas and is_local >= wish.locally

    def check(self) -> None:
        """Reply to the clients whose changes have reached enough replicas.

        Must be called after each acknowledgement of a replica. O(waiting clients x replicas).
        """
        server = self._server
        for session, (wish, blocked) in list(self._waiting.items()):
            if session.blocked is not blocked:
                del self._waiting[session]
                continue
            if wish.locally and (server.append_only is None or not server.append_only.is_enabled):
                del self._waiting[session]
                session.unblock(CommandError(NO_AOF))
                continue
            count, is_enough = self._count(wish)
            if is_enough:
                del self._waiting[session]
            if wish.then is None:
                blocked.timeout_reply = count
                if is_enough:
                    session.unblock(count)
            elif is_enough:
                # Finish the waiting command later: it may disconnect the replica whose acknowledgement is
                # being processed now.
                server.host.call_later(0, self._finish, session, blocked, wish.then)

    def _finish(self, session: Session, blocked: Blocked, then: Callable[[], Reply]) -> None:
        if session.blocked is not blocked:
            return
        # Release the client first: the command may make this server a replica, which disconnects blocked
        # clients.
        self._server.blocking.release(session)
        try:
            reply = then()
        except CommandError as error:
            reply = error
        if session.blocked is blocked:
            session.unblock(reply)
