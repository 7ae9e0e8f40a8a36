"""The option CLAIM of XREADGROUP: a consumer first gets the entries that were pending for too long.

Each entry in the reply has two more elements: the milliseconds since its last delivery, and the number of its
earlier deliveries. Both are 0 for new entries.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from pyredis_cluster.commands.stream_effects import propagate_claim
from pyredis_cluster.commands.stream_read_options import ReadOptions
from pyredis_cluster.commands.stream_reads import (
    ReadRules,
    read_new,
    xreadgroup,
)
from pyredis_cluster.execution.call import Call
from pyredis_cluster.keyspace.types.stream import Stream, StreamConsumer, StreamGroup
from pyredis_cluster.keyspace.types.stream_id import StreamId, id_text
from pyredis_cluster.protocol.reply import NO_REPLY, Reply

_LEAST_WAIT_MS: Final = 100
"""The minimum interval at which a blocked XREADGROUP CLAIM is retried while no entry is pending."""


def read_and_claim(call: Call, argv: list[bytes], rules: ReadRules, options: ReadOptions) -> Reply:
    """Run XREADGROUP with CLAIM. If it blocks, it runs again when an entry may have become idle."""
    reply = xreadgroup(call, argv, rules, _read_idle_and_new)
    blocked = call.session.blocked
    if reply is NO_REPLY and blocked is not None:
        call.server.blocking.retry_later(blocked, min(_delays_ms(call, options)))
    return reply


def _delays_ms(call: Call, options: ReadOptions) -> Iterator[int]:
    """Yield the delays in milliseconds after which a blocked XREADGROUP CLAIM may find an entry to claim.

    For each pending entry that has not been idle long enough, the delay is the time that remains. One more
    delay covers entries that only become pending while the client is blocked.
    """
    assert options.min_idle_ms is not None
    yield max(options.min_idle_ms, _LEAST_WAIT_MS)
    idle_since_ms = call.now_ms - options.min_idle_ms
    for key in options.keys:
        stream = call.db.peek(key)
        assert isinstance(stream, Stream)
        for entry in stream.groups[options.group].pending.values():
            if entry.delivery_time_ms > idle_since_ms:
                yield entry.delivery_time_ms - idle_since_ms


def _read_idle_and_new(
    call: Call,
    rules: ReadRules,
    options: ReadOptions,
    key: bytes,
    stream: Stream,
    group: StreamGroup,
    consumer: StreamConsumer,
) -> bytes | None:
    """Deliver idle entries, the oldest delivery first, and then new ones. O(pending entries)."""
    assert options.min_idle_ms is not None
    now_ms = call.now_ms
    idle_since_ms = now_ms - options.min_idle_ms
    idle = sorted(
        (entry.delivery_time_ms, entry_id, entry)
        for entry_id, entry in group.pending.items()
        if entry.delivery_time_ms <= idle_since_ms
    )
    existing = (each for each in idle if each[1] in stream)
    found = []
    for delivered_ms, entry_id, entry in islice(existing, options.count or None):
        found.append(_encode(stream, entry_id, now_ms - delivered_ms, entry.delivery_count))
        group.assign(entry_id, entry, consumer)
        entry.delivery_time_ms = consumer.active_ms = now_ms
        entry.delivery_count += 1
        propagate_claim(call, key, options.group, group.last_id, id_text(entry_id), entry)
    if not options.count or len(found) < options.count:
        rest = replace(options, count=max(options.count - len(found), 0))
        new_ids = stream.ids(stream.spans_after(group.last_id, rest.count))
        found += [_encode(stream, entry_id, 0, 0) for entry_id in new_ids]
        read_new(call, rules, rest, key, stream, group, consumer)
    return b"*%d\r\n%b" % (len(found), b"".join(found)) if found else None


def _encode(stream: Stream, entry_id: StreamId, idle_ms: int, deliveries: int) -> bytes:
    pair = stream.entry_reply(entry_id)
    assert pair is not None
    return b"*4%b:%d\r\n:%d\r\n" % (pair.removeprefix(b"*2"), idle_ms, deliveries)
