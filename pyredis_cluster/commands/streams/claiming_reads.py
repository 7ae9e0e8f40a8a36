"""The option CLAIM of XREADGROUP: a consumer first gets the entries that were pending for too long.

Each entry in the reply has two more elements: the milliseconds since its last delivery, and the number of its
earlier deliveries. Both are 0 for new entries.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import chain, islice, takewhile
from typing import Final

from pyredis_cluster.commands.streams.effects import count_delivery, propagate_claim
from pyredis_cluster.commands.streams.read_caps import NO_ENTRIES, ids_after
from pyredis_cluster.commands.streams.read_options import ReadOptions
from pyredis_cluster.commands.streams.reads import ReadRules, read_new, xreadgroup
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

    For each stream, the delay is the time until the next pending entry has been idle long enough. One more
    delay covers entries that only become pending while the client is blocked.
    """
    assert options.min_idle_ms is not None
    yield max(options.min_idle_ms, _LEAST_WAIT_MS)
    idle_since_ms = call.now_ms - options.min_idle_ms
    for key in options.keys:
        stream = call.db.peek(key)
        assert isinstance(stream, Stream)
        by_time = stream.groups[options.group].by_time()
        if (place := by_time.bisect_left((idle_since_ms + 1,))) < len(by_time):
            yield by_time[place][0] - idle_since_ms


def _read_idle_and_new(
    call: Call,
    rules: ReadRules,
    options: ReadOptions,
    key: bytes,
    stream: Stream,
    group: StreamGroup,
    consumer: StreamConsumer,
) -> bytes | None:
    """Deliver released entries, then idle ones, the oldest delivery first, and then new ones."""
    assert options.min_idle_ms is not None
    now_ms = call.now_ms
    idle_since_ms = now_ms - options.min_idle_ms
    if options.caps is not None:
        offered = _offered(stream, group, idle_since_ms, now_ms)
        if (first := next(offered, None)) is None:
            return None
        count = options.caps.admit(key, chain([first], offered), options.count, call.resp)
        if not count:
            return NO_ENTRIES
        options = replace(options, count=count, caps=None)
    found = []
    for delivered_ms, entry_id in list(islice(_idle(stream, group, idle_since_ms), options.count or None)):
        entry = group.pending[entry_id]
        found.append(_encode(stream, entry_id, now_ms - delivered_ms, entry.delivery_count))
        group.assign(entry_id, entry, consumer, now_ms)
        consumer.active_ms = now_ms
        count_delivery(call, entry)
        propagate_claim(call, key, options.group, group.last_id, id_text(entry_id), entry)
    if not options.count or len(found) < options.count:
        rest = replace(options, count=max(options.count - len(found), 0))
        new_ids = stream.ids(stream.spans_after(group.last_id, rest.count))
        found += [_encode(stream, entry_id, 0, 0) for entry_id in new_ids]
        read_new(call, rules, rest, key, stream, group, consumer)
    return b"*%d\r\n%b" % (len(found), b"".join(found)) if found else None


def _idle(stream: Stream, group: StreamGroup, idle_since_ms: int) -> Iterator[tuple[int, StreamId]]:
    """The entries that can be claimed, each after the time of its last delivery."""
    delivered = (each for each in group.by_time() if each[1] not in group.released)
    by_time = chain(((0, entry_id) for entry_id in group.released), delivered)
    idle = takewhile(lambda each: each[0] <= idle_since_ms, by_time)
    return (each for each in idle if each[1] in stream)


def _offered(stream: Stream, group: StreamGroup, idle_since_ms: int, now_ms: int) -> Iterator[bytes]:
    """The encoded entries that a read without limits would deliver."""
    for delivered_ms, entry_id in _idle(stream, group, idle_since_ms):
        yield _encode(stream, entry_id, now_ms - delivered_ms, group.pending[entry_id].delivery_count)
    for entry_id in ids_after(stream, group.last_id):
        yield _encode(stream, entry_id, 0, 0)


def _encode(stream: Stream, entry_id: StreamId, idle_ms: int, deliveries: int) -> bytes:
    pair = stream.entry_reply(entry_id)
    assert pair is not None
    return b"*4%b:%d\r\n:%d\r\n" % (pair.removeprefix(b"*2"), idle_ms, deliveries)
