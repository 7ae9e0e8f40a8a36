"""Reads and writes the idempotent producers of a stream and their recent messages.

They are the last part of a stream of RDB type 26 (form 4):

    duration in seconds, maximum number of messages per producer
    number of producers, each:
        name, number of messages, each: message id (a string), id of its entry (two numbers)
    number of messages ever added, number of duplicates

Source: payloads that Redis 8.6 returns for DUMP.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.keyspace.types.stream_producers import MAX_DURATION_S, MAX_SIZE, Producers
from pyredis_cluster.persistence.rdb.encode_strings import encode_length, encode_string
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.strings import read_length, read_string


def encode_producers(producers: Producers, compress: bool) -> Iterator[bytes]:
    """The encoded producers, in pieces."""
    yield from map(encode_length, (producers.duration_s, producers.max_size, len(producers.messages)))
    for producer, recent in sorted(producers.messages.items()):
        yield encode_string(producer, compress) + encode_length(len(recent))
        for message, (ms, seq) in recent.items():
            yield encode_string(message, compress) + encode_length(ms) + encode_length(seq)
    yield encode_length(producers.added) + encode_length(producers.duplicates)


def read_producers(data: bytes, position: int) -> tuple[Producers, int]:
    """The producers at `position`, and the position after them. Raises RdbError, IndexError."""
    duration_s, position = read_length(data, position)
    if not 1 <= duration_s <= MAX_DURATION_S:
        raise RdbError("Stream IDMP duration out of range", position)
    max_size, position = read_length(data, position)
    if not 1 <= max_size <= MAX_SIZE:
        raise RdbError("Stream IDMP max entries out of range", position)
    producers = Producers(duration_s, max_size)
    producer_count, position = read_length(data, position)
    for _ in range(producer_count):
        producer, position = read_string(data, position)
        message_count, position = read_length(data, position)
        for _ in range(message_count):
            message, position = read_string(data, position)
            ms, position = read_length(data, position)
            seq, position = read_length(data, position)
            producers.record(producer, message, (ms, seq))
    producers.added, position = read_length(data, position)
    producers.duplicates, position = read_length(data, position)
    return producers, position
