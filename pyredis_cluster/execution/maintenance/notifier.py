"""Sends maintenance notifications to the clients that have asked for them.

Each notification is a RESP3 push of its name, a sequence number, and these details:

    MOVING                    seconds until the connection is closed, `host:port` or null
    MIGRATING, FAILING_OVER   seconds within which the operation starts, shards
    MIGRATED, FAILED_OVER     shards
    SMIGRATING                slots, such as `5,100-199`
    SMIGRATED                 [[source, target, slots], ...]

Shards are a JSON array of strings, sent as one string.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Push, Reply, encode

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session

NO_ENDPOINT: Final = b"none"
ENDPOINT_TYPES: Final = (b"internal-ip", b"internal-fqdn", b"external-ip", b"external-fqdn", NO_ENDPOINT)
NOTICE_S: Final = 2
"""The advance notice in seconds that MIGRATING and FAILING_OVER announce, as in Redis Cloud."""

_NUMBERS_PER_MS: Final = 1000
_LOOPBACK: Final = ("127.0.0.1", "[::1]")
_DISABLED = "ERR the server was not started with maint-notifications yes"


class Notifier:
    """The maintenance notifications of one server. Methods that send one return the number of receivers."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._endpoint_types: dict[Session, bytes] = {}
        self._sequence_ms = 0
        self._last_completion: Push | None = None
        self._missed_moving: dict[Session, Callable[[Session], Push]] = {}
        self.is_replacing = False
        """Whether this server is being replaced."""

    def subscribe(self, session: Session, endpoint_type: bytes) -> list[Push]:
        """Subscribe a client to maintenance notifications. Returns the earlier ones to replay to it.

        These are the latest MIGRATED or FAILED_OVER, and a MOVING that was sent during its handshake.
        """
        self._endpoint_types[session] = endpoint_type
        missed = [self._last_completion] if self._last_completion is not None else []
        if session in self._missed_moving:
            missed.append(self._missed_moving.pop(session)(session))
        return missed

    def unsubscribe(self, session: Session) -> None:
        """Send a client no more notifications."""
        self._endpoint_types.pop(session, None)
        self._missed_moving.pop(session, None)

    def forget_history(self) -> None:
        """Discard past notifications, so that they are not replayed to new subscribers."""
        self._last_completion = None
        self._missed_moving.clear()

    def starting(self, name: bytes, within_s: int = NOTICE_S) -> int:
        """Send MIGRATING or FAILING_OVER."""
        return self.send(name, lambda session: [within_s, self._shards()])

    def completed(self, name: bytes) -> int:
        """Send MIGRATED or FAILED_OVER."""
        push = self._last_completion = Push([name, self._next_sequence(), self._shards()])
        return self._broadcast(lambda session: push)

    def moving(self, grace_s: int, address: bytes = b"") -> int:
        """Send MOVING, which tells clients to reconnect to `address`, by default to this server."""
        sequence = self._next_sequence()

        def push_for(session: Session) -> Push:
            return Push([b"MOVING", sequence, grace_s, self._endpoint(session, address)])

        others = [each for each in self._server.sessions.values() if each not in self._endpoint_types]
        self._missed_moving = dict.fromkeys(others, push_for)
        return self._broadcast(push_for)

    def send(self, name: bytes, details_for: Callable[[Session], Sequence[Reply]]) -> int:
        """Send a notification whose details may depend on the client."""
        sequence = self._next_sequence()
        return self._broadcast(lambda session: Push([name, sequence, *details_for(session)]))

    def _broadcast(self, push_for: Callable[[Session], Push]) -> int:
        # A client that has returned to RESP2 would mistake a push for a reply.
        receivers = [session for session in self._endpoint_types if session.resp == 3]
        for session in receivers:
            session.send_push(encode(push_for(session), 3))
        return len(receivers)

    def _next_sequence(self) -> int:
        # Sequence numbers must be unique across nodes, because clients ignore a notification whose number
        # they have seen. Nodes share no counter, so use the time in milliseconds, followed by three digits
        # derived from the run id. The result stays below 2**53, so JavaScript clients can read it exactly.
        self._sequence_ms = max(self._sequence_ms + 1, self._server.now_ms)
        return self._sequence_ms * _NUMBERS_PER_MS + int(self._server.run_id, 16) % _NUMBERS_PER_MS

    def _shards(self) -> bytes:
        cluster = self._server.cluster
        return b'["%b"]' % (cluster.my_shard_id.encode() if cluster is not None else b"1")

    def _endpoint(self, session: Session, address: bytes) -> bytes | None:
        """The address in MOVING, in the form that the client has asked for."""
        endpoint_type, config = self._endpoint_types[session], self._server.config
        if endpoint_type == NO_ENDPOINT or session.is_unix_socket:
            return None
        if address:
            return address
        host, _, port = session.local_address.rpartition(":")
        host = config.text("cluster-announce-ip") or host
        if endpoint_type.endswith(b"fqdn"):
            host = config.text("cluster-announce-hostname") or ("localhost" if host in _LOOPBACK else host)
        return f"{host}:{config.integer('cluster-announce-port') or port}".encode("utf-8", "surrogateescape")


def notifier_of(server: ServerState) -> Notifier:
    """The notifier of a server. Raises CommandError if maintenance notifications are disabled."""
    if server.maintenance is None:
        raise CommandError(_DISABLED)
    return server.maintenance
