"""Streams, compared with a list of entries, and divided among nodes as in Redis."""

from __future__ import annotations

import random
from itertools import chain

import pytest

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.keyspace.types.stream_id import MAX_ID, MIN_ID, StreamId, next_id, previous_id
from pyredis_cluster.keyspace.types.stream_node import StreamNode
from pyredis_cluster.protocol.reply import encode

Entry = tuple[StreamId, tuple[bytes, ...]]

SHAPES = ((b"f",), (b"f",), (b"f",), (b"f", b"g"), (b"7",), ())


def random_item(rng: random.Random) -> tuple[bytes, ...]:
    fields = rng.choice(SHAPES)
    return tuple(
        chain.from_iterable(
            (field, rng.choice((b"", b"v", b"-12", b"x" * 80, b"y" * 1500))) for field in fields
        )
    )


def reply(entries: list[Entry]) -> bytes:
    return encode([[b"%d-%d" % entry_id, list(item)] for entry_id, item in entries])


def contents(stream: Stream) -> list[Entry]:
    return [(entry_id, tuple(item)) for entry_id, item in stream]


@pytest.mark.parametrize("seed", range(12))
def test_random_changes(seed: int) -> None:
    rng = random.Random(seed)
    limits = EncodingLimits(
        stream_node_max_entries=rng.choice((0, 1, 3, 10)), stream_node_max_bytes=rng.choice((0, 60, 300))
    )
    stream = Stream()
    model: list[Entry] = []
    for number in range(300):
        step = rng.random()
        if step < 0.6:
            ms, seq = stream.last_id
            entry_id = rng.choice(((ms, seq + 1), (ms + 1, 0), (ms + 2, rng.randrange(3))))
            item = random_item(rng)
            stream.append(entry_id, item, limits)
            model.append((entry_id, item))
        elif step < 0.8 and model:
            entry_id, _ = entry = rng.choice(model)
            assert stream.delete(entry_id)
            assert not stream.delete(entry_id)
            model.remove(entry)
        elif step < 0.85:
            length = len(model) - rng.randrange(4)
            assert stream.trim_to_length(max(length, 0)) == len(model) - max(length, 0)
            model = model[len(model) - max(length, 0) :]
        elif step < 0.9 and model:
            entry_id, _ = rng.choice(model[:5])
            kept = [entry for entry in model if entry[0] >= entry_id]
            assert stream.trim_before(entry_id) == len(model) - len(kept)
            model = kept
        elif step < 0.93:
            stream = stream.copy()
        elif model:
            start, end = rng.choice(model)[0], rng.choice(model)[0]
            count = rng.choice((0, 1, 5))
            expected = [entry for entry in model if start <= entry[0] <= end]
            assert stream.reply(stream.spans(start, end, count)) == reply(expected[: count or None])
            backwards = stream.reply(stream.spans_backwards(start, end, count))
            assert backwards == reply(expected[::-1][: count or None])
        if number % 20 == 19:
            stream._check()
            assert contents(stream) == model


def test_nodes_hold_as_many_entries_as_in_redis() -> None:
    limits = EncodingLimits(stream_node_max_entries=3, stream_node_max_bytes=4096)
    stream = Stream()
    for ms in range(1, 8):
        stream.append((ms, 0), (b"f", b"v"), limits)
    assert [len(node) for node in stream.nodes] == [3, 3, 1]
    stream.delete((5, 0))
    stream.delete((7, 0))
    # 7-0 was alone in its node, which was removed. The node before is full, since 5-0 still counts there.
    stream.append((8, 0), (b"f", b"v"), limits)
    assert [node.live_count for node in stream.nodes] == [3, 2, 1]
    assert stream.trim_to_length(3, whole_nodes=True) == 3
    assert stream.trim_to_length(2, whole_nodes=True) == 0


def test_a_node_that_is_the_last_one_again_takes_entries_again() -> None:
    limits = EncodingLimits(stream_node_max_entries=100, stream_node_max_bytes=100)
    stream = Stream()
    for ms in range(1, 5):
        stream.append((ms, 0), (b"f", b"x" * 60), limits)
    assert len(stream.nodes) == 4
    copied = stream.copy()
    for ms in (2, 3, 4):
        stream.delete((ms, 0))
    stream.append((5, 0), (b"f", b"v"), limits)
    assert contents(stream) == [((1, 0), (b"f", b"x" * 60)), ((5, 0), (b"f", b"v"))]
    assert len(stream.nodes) == 1
    copied._check()
    assert len(copied) == 4


def test_ids_of_deleted_entries_can_come_again() -> None:
    limits = EncodingLimits()
    stream = Stream()
    for ms in range(1, 4):
        stream.append((ms, 0), (b"f", b"v"), limits)
    stream.delete((3, 0))
    stream.set_last_id((2, 0))
    stream.append((2, 5), (b"f", b"w"), limits)
    stream._check()
    assert [entry_id for entry_id, _ in stream] == [(1, 0), (2, 0), (2, 5)]


def test_neighbours_of_ids() -> None:
    highest = MAX_ID[0]
    for low, high in (((1, 2), (1, 3)), ((1, highest), (2, 0)), (MAX_ID, MIN_ID)):
        assert next_id(low) == high
        assert previous_id(high) == low


@pytest.mark.parametrize("most_bytes", [0, 4096])
def test_a_node_without_a_limit_of_entries_is_not_measured_for_each_entry(monkeypatch, most_bytes) -> None:
    measured = []
    estimate = StreamNode._estimate_size
    monkeypatch.setattr(StreamNode, "_estimate_size", lambda node: measured.append(estimate(node)))
    limits = EncodingLimits(stream_node_max_entries=0, stream_node_max_bytes=most_bytes)
    node = StreamNode((1, 0), (b"f",))
    assert all(node.append((1, number), (b"f", b"v"), limits) for number in range(200))
    assert len(measured) < 10


def test_replies_of_entries_in_many_nodes() -> None:
    limits = EncodingLimits(stream_node_max_entries=2)
    stream = Stream()
    for ms in range(1, 201):
        stream.append((ms, 0), (b"f", b"%d" % ms), limits)
    assert stream.reply(stream.spans()) == reply(contents(stream))
    assert stream.entry_reply((3, 0)) == encode([b"3-0", [b"f", b"3"]])
    assert stream.entry_reply((3, 1)) is None


@pytest.mark.parametrize("seed", range(20))
def test_a_node_made_at_once_fills_up_like_one_made_by_appending(seed: int) -> None:
    rng = random.Random(seed)
    limits = EncodingLimits()
    appended = StreamNode((1, 0), (b"f",))
    for ms in range(1, 30):
        at_once = StreamNode.of((1, 0), (b"f",), appended.entries())
        item = random_item(rng)
        assert at_once.append((ms, 0), item, limits) == appended.append((ms, 0), item, limits)
        assert list(at_once.entries()) == list(appended.entries())
        assert at_once.size_bytes == appended.size_bytes
