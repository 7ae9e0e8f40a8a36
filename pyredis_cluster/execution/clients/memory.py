"""How much memory a client needs, for CLIENT LIST and `maxmemory-clients`.

This server has no buffers of fixed size, so it counts those that Redis would have (`ClientBuffers`).
Everything else is what the client really holds: unprocessed requests, unsent output, queued requests, watched
keys, subscriptions and the prefixes of CLIENT TRACKING.

Source: getClientMemoryUsage, multiStateMemOverhead and pubsubMemOverhead of Redis 7.2. The sizes of its
structures are those on 64-bit Linux.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.execution.clients.gate_bits import GATE_REPLICA, GATE_SUBSCRIBED
from pyredis_cluster.execution.memory.replication import BLOCK_COST_BYTES, blocks_of_replica
from pyredis_cluster.keyspace.types.sizes import allocated_bytes

if TYPE_CHECKING:
    from collections.abc import Sized

    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.execution.transaction import Transaction

_CLIENT_BYTES = 896
_QUERY_BUFFER_BYTES = 20474
_HEADER_BYTES = 6
_LONG_HEADER_BYTES = 10
_NO_QUERY_BUFFER_BYTES = 8
_QUERY_BUFFER_IDLE_S = 2
_REPLY_BLOCK_BYTES = 16384
_REPLY_BLOCK_HEADER_BYTES = 40
_POINTER_BYTES = 8
_QUEUED_REQUEST_BYTES = 24
_WATCHED_KEY_BYTES = 80
_SUBSCRIPTION_BYTES = 24
_PREFIX_BYTES = 32


class ClientMemory(NamedTuple):
    """The memory of one client in bytes, unless said otherwise. CLIENT LIST shows all but `own`."""

    query: int
    """Received data that was not processed yet, and the running request."""
    free_query: int
    arguments: int
    """The arguments of the request that is running or blocked."""
    queued: int
    """The arguments of the requests in a transaction."""
    reply_buffer: int
    reply_peak: int
    in_reply_buffer: int
    """The part of the unsent output that is in the reply buffer."""
    blocks: int
    """The number of blocks for unsent output that does not fit into the reply buffer."""
    output: int
    total: int
    own: int
    """What the client adds to `used_memory` besides the server's tally: itself, its buffers and its names."""

    @property
    def input(self) -> int:
        """The bytes used for the query buffer, and for the arguments of the running or blocked request."""
        return _allocated_query_bytes(self.query + self.free_query) + self.arguments


def client_memory(session: Session) -> ClientMemory:
    """Measure the memory of a client. O(unsent replies + tracked prefixes)."""
    buffers = session.buffers
    argv = _held_request(session)
    query_bytes = _query_bytes(session, argv)
    query_buffer_bytes = _query_buffer_bytes(session, query_bytes)
    argument_bytes = sum(map(len, argv))
    transaction = session.transaction
    queued_bytes = transaction.queued_bytes if transaction is not None else 0
    if session.gate & GATE_REPLICA:
        unsent_bytes = 0
        blocks = blocks_of_replica(session)
        output_bytes = blocks * BLOCK_COST_BYTES
    else:
        unsent_bytes = session.connection.output_bytes()
        blocks = max(0, -(-(unsent_bytes - buffers.reply) // _REPLY_BLOCK_BYTES))
        output_bytes = blocks * (_REPLY_BLOCK_BYTES + _REPLY_BLOCK_HEADER_BYTES)
    base_bytes = (
        _CLIENT_BYTES
        + buffers.reply
        + output_bytes
        + _allocated_query_bytes(query_buffer_bytes)
        + argument_bytes
        + _POINTER_BYTES * len(argv)
    )
    name_bytes = len(session.name) + len(session.library_name) + len(session.library_version)
    return ClientMemory(
        query=query_bytes,
        free_query=max(0, query_buffer_bytes - query_bytes),
        arguments=argument_bytes,
        queued=queued_bytes,
        reply_buffer=buffers.reply,
        reply_peak=buffers.reply_peak,
        in_reply_buffer=min(unsent_bytes, buffers.reply),
        blocks=blocks,
        output=output_bytes,
        total=base_bytes + queued_bytes + _overhead_bytes(session, transaction),
        own=base_bytes + name_bytes,
    )


def _held_request(session: Session) -> list[bytes]:
    """The request that is running, or in which the client is blocked."""
    if session.blocked is not None:
        return session.blocked.argv
    return session.running_argv if session.is_running else []


def _query_bytes(session: Session, argv: list[bytes]) -> int:
    waiting = session.connection.input_bytes()
    if not session.is_running:
        return waiting
    # Count the running request, too, since Redis keeps it in the query buffer.
    waiting += len(b"*%d\r\n" % len(argv))
    for length in map(len, argv):
        waiting += len(b"$%d\r\n\r\n" % length) + length
    return waiting


def _query_buffer_bytes(session: Session, query_bytes: int) -> int:
    idle_s = session.server.now_ms // 1000 - session.last_interaction_ms // 1000
    if idle_s > _QUERY_BUFFER_IDLE_S or (session.last_entry is None and not query_bytes):
        return query_bytes
    longest = max(session.buffers.query, session.connection.longest_argument())
    if longest:
        header_bytes = _query_header_bytes(longest)
        longest = allocated_bytes(longest + header_bytes) - header_bytes
    return max(_QUERY_BUFFER_BYTES, query_bytes, longest)


def _allocated_query_bytes(size: int) -> int:
    return size + _query_header_bytes(size) if size else _NO_QUERY_BUFFER_BYTES


def _query_header_bytes(size: int) -> int:
    return _LONG_HEADER_BYTES if size >= 1 << 16 else _HEADER_BYTES


def _overhead_bytes(session: Session, transaction: Transaction | None) -> int:
    """The bytes of Redis's lists and tables of queued requests, watched keys, subscriptions and prefixes.

    The prefixes are those of CLIENT TRACKING. The texts in these lists and tables are not counted.
    """
    total = _WATCHED_KEY_BYTES * len(session.watched)
    if transaction is not None and transaction.kept_requests:
        total += _QUEUED_REQUEST_BYTES * _next_power_of_two(max(2, len(transaction.kept_requests)))
    if session.gate & GATE_SUBSCRIBED:
        total += sum(map(_table_bytes, (session.channels, session.patterns, session.shard_channels)))
    if session.tracking is not None and session.tracking.prefixes:
        total += _PREFIX_BYTES * (1 + sum(map(bool, session.tracking.prefixes)))
    return total


def _table_bytes(names: Sized) -> int:
    """The size in bytes of a Redis hash table with one entry for each of `names`.

    Includes the old table of half the size that Redis keeps while rehashing, which is most of the time.
    """
    count = len(names)
    if not count:
        return 0
    slots = table_slots(count)
    return _SUBSCRIPTION_BYTES * count + _POINTER_BYTES * (slots + slots // 2 if count > 4 else slots)


def table_slots(count: int) -> int:
    """The number of slots of a Redis hash table with `count` entries, if none was removed."""
    return _next_power_of_two(max(4, count))


def _next_power_of_two(number: int) -> int:
    return 1 << (number - 1).bit_length()
