"""Writes the replication stream, keeps its most recent part in the backlog, and sends it to replicas.

The stream of a primary consists of the changes of its clients, and of commands such as PING. A replica passes
on the stream of its primary unchanged.

Source: replicationFeedSlaves and replicationFeedStreamFromMasterStream of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.interfaces.replicas import is_replica
from pyredis_cluster.protocol.command_stream import encode_requests
from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.execution.replication.propagation import Batch
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.server.replication.replica_output import ReplicaOutput
    from pyredis_cluster.server.server import Server

_NONE_SELECTED: Final = -1
_REDIS_READ_BYTES: Final = 16 << 10
"""How much of a pipeline Redis reads before it writes to its replicas."""


class ReplicationStream:
    """The replication stream of one server."""

    def __init__(self, server: Server, outputs: Mapping[Session, ReplicaOutput]) -> None:
        """`outputs` has all connected replicas, also those that still wait for a full sync."""
        self._server = server
        self._state = server.state
        self._config = server.config
        self._outputs = outputs
        self._selected = _NONE_SELECTED
        """The database that is selected at the end of the stream."""
        self._is_attached = False
        self._unsent: list[bytes] = []
        """Data that was added to the stream in this iteration of the event loop, and is sent at its end."""
        self.is_sending_due = False
        """Whether the replicas are about to get `_unsent`. Until then, replies must wait."""
        self._waiting_replies: dict[Callable[[], None], None] = {}
        self._last_writer_id: int | None = None
        self._config.on_change("repl-backlog-size", self._resize)
        self._config.on_change("appendonly", self.attach_or_detach)
        server.stopping.on_stop.append(self.send_now)
        server.stopping.on_kill.append(self.send_now)
        # Send pending writes to the replicas before the server is frozen, because it may never resume.
        server.freezer.on_freeze.insert(0, self.send_now)
        self.attach_or_detach()

    @property
    def database(self) -> int | None:
        """The selected database at the end of the stream, which RDB files record; None without a stream.

        Source: rdbPopulateSaveInfo.
        """
        if is_replica(self._state):
            roles = self._state.replication_roles
            return roles.stream_database if roles is not None else None
        if self._state.replication.backlog is None:
            return None
        return max(self._selected, 0)

    def forget_selected(self) -> None:
        """Put a SELECT before the next change in the stream, as new replicas do not know the database."""
        self._selected = _NONE_SELECTED

    # Adding changes and commands to the stream

    def attach_or_detach(self) -> None:
        """Start adding changes to the stream if this is a primary with a backlog or an AOF, else stop."""
        is_told = self._state.replication.backlog is not None or self._config.flag("appendonly")
        wanted = is_told and not is_replica(self._state)
        if wanted == self._is_attached:
            return
        self._is_attached = wanted
        propagation = self._state.propagation
        if wanted:
            # Writes must reach the replication stream before the AOF, because the AOF reads the updated
            # replication offset.
            propagation.attach(self._take, is_first=True)
        else:
            propagation.detach(self._take)

    def _take(self, batch: Batch) -> None:
        """Add the latest changes to the stream. Called before clients get the replies to their commands."""
        replication = self._state.replication
        if is_replica(self._state):
            return
        if replication.backlog is None:
            self._count_without_backlog(batch.command_count)
            return
        wire = batch.wire()
        self.feed(batch.selecting(self._selected, wire))
        self._selected = batch.last_database
        if len(wire) > _REDIS_READ_BYTES and self._has_oversized_write(batch):
            self.keep_what_is_unsent()  # Apply the limit before the socket takes part of the data.

    def _has_oversized_write(self, batch: Batch) -> bool:
        """Whether one command or transaction alone reaches the hard output limit of replicas.

        The size of the whole batch does not count, because Redis would send a long pipeline in parts.
        """
        hard_bytes = self._server.clients.output_limits.replica_hard_bytes
        return 0 < hard_bytes <= len(batch.wire()) and hard_bytes <= _largest_write_bytes(batch.wire())

    def feed_own(self, *request: bytes) -> None:
        """Add a command of the server itself, such as PING, to the stream.

        Does nothing on a replica, which must pass on its primary's stream unchanged.
        """
        self._state.deliver_effects()
        if is_replica(self._state):
            return
        if self._state.replication.backlog is not None:
            self.feed(encode_requests([list(request)]))
        else:
            self._count_without_backlog(1)

    def _count_without_backlog(self, commands: int) -> None:
        """Advance the offset by commands instead of bytes. WAITAOF needs it to tell what is on disk."""
        if self._state.version >= (7, 2):
            self._state.replication.offset += commands

    def feed(self, data: bytes) -> None:
        """Append `data` to the stream and the backlog, and send it to the replicas."""
        replication = self._state.replication
        if self._outputs and replication.backlog is not None:
            # Keep all of `data` in the backlog even if it exceeds `repl-backlog-size`, because a slow replica
            # may have to read it from there later.
            replication.backlog.keep_next()
        replication.append(data)
        if self._outputs:
            self._unsent.append(data)
            if not self.is_sending_due:
                self.is_sending_due = True
                self._server.loop.call_soon(self._send)

    # Creating, resizing and removing the backlog

    def keep(self) -> None:
        """Create the backlog, if there is none."""
        self._state.replication.make_backlog(self._config.integer("repl-backlog-size"))
        self.attach_or_detach()

    def drop(self) -> None:
        """Remove the backlog.

        This also changes the replication id. Without a backlog the offset no longer counts bytes, so no
        replica may use it for a partial sync.
        """
        self._state.deliver_effects()
        self._state.replication.change_id(self._state.background_random)
        self._state.replication.drop_backlog()
        self.attach_or_detach()

    def _resize(self) -> None:
        backlog = self._state.replication.backlog
        if backlog is not None:
            backlog.resize(self._config.integer("repl-backlog-size"))

    def keep_what_is_unsent(self) -> None:
        """Let the backlog keep all data that was not sent to every replica yet, even beyond its size.

        Replicas with more unsent data than `client-output-buffer-limit` allows are disconnected.
        """
        replication = self._state.replication
        if replication.backlog is None:
            return
        limits = self._server.clients.output_limits
        first = replication.offset
        for output in list(self._outputs.values()):
            replica = output.replica
            if replica.needs_stream and replica.sent_offset < replication.offset:
                if output.session.is_closing or limits.check(
                    output.connection, output.session, output.unsent_bytes
                ):
                    continue
                first = min(first, replica.sent_offset)
        replication.backlog.keep_from(first + 1 if first < replication.offset else None)

    # Sending the stream to replicas

    def deliver_writes_of(self, session: Session) -> None:
        """Pass on the changes that a client's requests have just made.

        The replicas get the changes of several clients together, in the next turn of the event loop. But a
        client that writes twice in a row is probably the only writer, so it is spared that turn.
        """
        is_only_writer = session.id == self._last_writer_id and not self.is_sending_due
        self._last_writer_id = session.id
        if is_only_writer and self._outputs:
            self.is_sending_due = True  # so that `feed` schedules nothing
            try:
                self._server.deliver_effects()
            finally:
                self._send()
        else:
            self._server.deliver_effects()

    def reply_afterwards(self, send_replies: Callable[[], None]) -> None:
        """Call `send_replies` when the replicas have been sent this turn's changes; see `is_sending_due`.

        Redis writes in this order, too. So a client that reads from a replica mostly finds its own write.
        `send_replies` must handle its own exceptions.
        """
        self._waiting_replies[send_replies] = None

    def _send(self) -> None:
        self.is_sending_due = False
        try:
            self._send_unsent()
        except Exception as error:
            self._server.log.failure("Failure while sending to the replicas", error)
        waiting, self._waiting_replies = self._waiting_replies, {}
        for send_replies in waiting:
            send_replies()

    def _send_unsent(self) -> None:
        """Send each replica, in one write, all data that was added to the stream since the last call."""
        data = b"".join(self._unsent)
        self._unsent.clear()
        offset = self._state.replication.offset
        start = offset - len(data)
        for output in list(self._outputs.values()):
            replica = output.replica
            if not replica.takes_stream or not output.is_ready or output.session.is_closing:
                continue
            try:
                if replica.sent_offset == start:
                    replica.sent_offset = offset
                    output.send(data)
                else:
                    output.send_stream()
            except Exception as error:
                self._server.log.failure(f"Failure while sending to replica {replica.name}", error)
                output.close()
        self.keep_what_is_unsent()

    def send_to(self, output: ReplicaOutput) -> None:
        """Send one replica the missing part of the stream, as far as its connection accepts it."""
        output.send_stream()
        self.keep_what_is_unsent()

    def replica_left(self) -> None:
        """Release the part of the backlog that was only kept for a disconnected replica."""
        if not self._outputs:
            self._unsent.clear()
        self.keep_what_is_unsent()

    def send_now(self) -> None:
        """Send all changes so far, and the replies that wait for them, before this turn of the loop ends."""
        self._state.deliver_effects()
        self._send()


def _largest_write_bytes(wire: bytes) -> int:
    """The size of the largest command or transaction among these encoded commands. O(n)."""
    reader = hiredis.Reader()
    reader.feed(wire)
    largest = size = 0
    is_in_transaction = False
    while request := reader.gets():
        size += len(encode_requests([request]))
        name = request[0].upper()
        if name in (b"MULTI", b"EXEC"):
            is_in_transaction = name == b"MULTI"
        if not is_in_transaction:
            largest = max(largest, size)
            size = 0
    return largest
