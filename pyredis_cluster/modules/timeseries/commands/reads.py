"""The commands that read one series."""

from __future__ import annotations

from array import array
from collections.abc import Iterable

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import READONLY
from pyredis_cluster.modules.timeseries import TimeSeries, compaction
from pyredis_cluster.modules.timeseries.chunks import Chunk, Sample
from pyredis_cluster.modules.timeseries.commands.arguments import Words, range_of
from pyredis_cluster.modules.timeseries.commands.declaring import (
    command,
    default_policy,
    error,
    existing,
    pairs_reply,
    sample_replies,
)
from pyredis_cluster.modules.timeseries.ranges import Range, Row, results_of
from pyredis_cluster.modules.timeseries.series import Series
from pyredis_cluster.protocol.numbers import INT64_MAX
from pyredis_cluster.protocol.reply import Reply, Status
from pyredis_cluster.version import has


def _latest(call: Call, series: Series) -> Sample | None:
    # The real module looks for the source in database 0, whichever one the client has selected.
    return compaction.open_bucket(call.server.keyspace.databases[0], series)


def last_of(call: Call, series: Series, *, wants_latest: bool) -> list[Row]:
    """The last sample of a series, if it has one."""
    sample = (_latest(call, series) if wants_latest else None) or series.last
    return [sample] if sample else []


def last_reply(call: Call, samples: list[Row]) -> Reply:
    """The reply for the result of `last_of`."""
    return sample_replies(call, samples)[0] if samples else []


def samples_of(call: Call, ranges: Iterable[tuple[Series, Range]]) -> list[list[Row]]:
    """The result of each range of a command. Raises CommandError."""
    return results_of(
        [(query, series, _latest(call, series) if query.wants_latest else None) for series, query in ranges]
    )


@command("TS.GET", READONLY, 2, 3)
def ts_get(call: Call, argv: list[bytes]) -> Reply:
    """TS.GET key [LATEST]

    The last sample, or an empty list.
    """
    series = existing(call.db.read_any(argv[1]))
    if len(argv) == 3 and argv[2].upper() != b"LATEST":
        raise error("wrong 3rd argument")
    return last_reply(call, last_of(call, series, wants_latest=len(argv) == 3))


@command("TS.RANGE", READONLY, 4)
@command("TS.REVRANGE", READONLY, 4)
def ts_range(call: Call, argv: list[bytes]) -> Reply:
    """TS.RANGE key from to [LATEST] [FILTER_BY_TS time ...] [FILTER_BY_VALUE min max] [COUNT count]
    [[ALIGN time] AGGREGATION aggregator duration [BUCKETTIMESTAMP -|~|+] [EMPTY]], and TS.REVRANGE
    """
    series = existing(call.db.read_any(argv[1]))
    [rows] = samples_of(call, [(series, range_of(Words(call, argv), 2))])
    return sample_replies(call, rows)


@command("TS.INFO", READONLY, 2, 3)
def ts_info(call: Call, argv: list[bytes]) -> Reply:
    """TS.INFO key [DEBUG]"""
    series = existing(call.db.read_any(argv[1]))
    shown, start = series.for_dump(), series.retained_from
    shown.rules = compaction.rules_of(call.db, series)
    policy = series.policy or (default_policy(call) if has(call.server.version, TimeSeries.since) else None)
    rules = [
        (rule.destination, rule.buckets.duration, Status(rule.buckets.name.upper()), rule.buckets.alignment)
        for rule in shown.rules
    ]
    facts: dict[bytes, Reply] = {
        b"totalSamples": sum(len(chunk.places(start, INT64_MAX)) for chunk in series.chunks),
        b"memoryUsage": shown.memory_bytes(),
        b"firstTimestamp": (series.after(-1) or [0])[0],
        b"lastTimestamp": (series.last or [0])[0],
        b"retentionTime": series.retention,
        b"chunkCount": len(series.chunks),
        b"chunkSize": series.chunk_size,
        b"chunkType": Status(series.chunks[0].encoding),
        b"duplicatePolicy": policy and Status(policy),
        b"labels": pairs_reply(call, series.labels),
        b"sourceKey": series.source if compaction.rule_into(call.db, series) else None,
        b"rules": {rule[0]: rule[1:] for rule in rules} if call.resp >= 3 else rules,
        b"ignoreMaxTimeDiff": series.ignored_interval,
        b"ignoreMaxValDiff": series.ignored_change,
    }
    if Words(call, argv).find(b"DEBUG"):
        facts |= {b"keySelfName": series.key, b"Chunks": list(map(_described, series.chunks))}
    return {Status(name): fact for name, fact in facts.items()}


def _described(chunk: Chunk) -> Reply:
    times = chunk.times
    return {
        Status(b"startTimestamp"): times[0] if times else -1,
        Status(b"endTimestamp"): times[-1] if times else -1,
        Status(b"samples"): len(times),
        Status(b"size"): chunk.size,
        Status(b"bytesPerSample"): array("f", [chunk.size / len(times) if times else 0])[0],
    }
