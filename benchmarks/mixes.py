"""The server's CPU time on what applications send: ``python -m benchmarks.mixes``.

One client sends a mix of commands in which no two neighbours are the same, one by one or in pipelines.
Both servers get the same bytes, and their runs alternate.
"""

from __future__ import annotations

import hashlib
import random
import socket
import statistics
from collections.abc import Callable, Iterator
from itertools import chain, count, islice

import click
import hiredis

from benchmarks.contenders import Contender, cpu_s, program_named
from benchmarks.report import machine
from benchmarks.side_by_side import baseline_option, runs_option
from tests.support.servers import OURS
from tests.support.wire import RawClient, encode

Mix = Callable[[int, int], list[str]]
"""Given a serial number and a random one below 1,000, returns the requests of one step of an application."""

_VALUE = "x" * 100
_RATE_LIMITER = """
local now, window, limit = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - window)
local used = redis.call('ZCARD', KEYS[1])
if used >= limit then return {0, 0} end
redis.call('ZADD', KEYS[1], now, ARGV[1])
redis.call('PEXPIRE', KEYS[1], window)
return {1, limit - used - 1}
"""
_ENQUEUE = """
local id = redis.call('INCR', KEYS[1])
redis.call('HSET', ARGV[1] .. id, 'data', ARGV[2], 'options', cjson.encode({attempts = 3}), 'added', ARGV[3])
redis.call('LPUSH', KEYS[2], id)
return id
"""
_TAKE = """
local id = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
if not id then return nil end
redis.call('HSET', ARGV[1] .. id, 'started', ARGV[2])
return {id, redis.call('HGETALL', ARGV[1] .. id)}
"""
_SHAS = {script: hashlib.sha1(script.encode()).hexdigest() for script in (_RATE_LIMITER, _ENQUEUE, _TAKE)}


def _cache(number: int, some: int) -> list[str]:
    return [
        f"GET page:{some}",
        f"SET page:{some} {_VALUE} EX 300",
        f"INCR views:{some}",
        f"MGET page:{some} page:{some + 1} page:{some + 2}",
        f"TTL page:{some}",
        f"DEL page:{number % 1000}",
    ]


def _transaction(number: int, some: int) -> list[str]:
    return [
        "MULTI",
        f"HSET session:{some} user {some} seen {number}",
        f"EXPIRE session:{some} 3600",
        f"SADD sessions:{some % 20} session:{some}",
        "EXEC",
    ]


def _sorted_sets(number: int, some: int) -> list[str]:
    return [
        f"ZADD board {number * 7919 % 10007} player:{some}",
        f"ZSCORE board player:{some}",
        f"ZINCRBY board 5 player:{some}",
        f"ZREVRANK board player:{some}",
        "ZREVRANGE board 0 9 WITHSCORES",
    ]


def _streams(number: int, some: int) -> list[str]:
    return [
        f"XADD events MAXLEN ~ 1000 {number + 1}-0 user {some} action click",
        "XREADGROUP GROUP workers one COUNT 10 STREAMS events >",
        f"XACK events workers {number + 1}-0",
        "XLEN events",
    ]


def _rate_limiter(number: int, some: int) -> list[str]:
    return [
        f"EVALSHA {_SHAS[_RATE_LIMITER]} 1 limit:{some % 100} {1_700_000_000_000 + 100 * number} 60000 10",
        f"GET page:{some}",
    ]


def _job_queue(number: int, some: int) -> list[str]:
    return [
        f"EVALSHA {_SHAS[_ENQUEUE]} 2 ids waiting job: {_VALUE} {number}",
        f"EVALSHA {_SHAS[_TAKE]} 2 waiting active job: {number}",
        f"LREM active 1 {number + 1}",
        f"DEL job:{number + 1}",
    ]


MIXES: dict[str, Mix] = {
    "cache": _cache,
    "MULTI": _transaction,
    "sorted sets": _sorted_sets,
    "streams": _streams,
    "rate limiter": _rate_limiter,
    "job queue": _job_queue,
}

PREPARATION = [
    ["FLUSHALL"],
    ["XGROUP", "CREATE", "events", "workers", "$", "MKSTREAM"],
    *(["SCRIPT", "LOAD", script] for script in _SHAS),
]
"""The requests that must come before a mix."""


def batches(mix: Mix, pipeline: int) -> Iterator[bytes]:
    """The requests of a mix without end, `pipeline` of them at a time. They are the same for each call."""
    chance = random.Random(1)
    lines = chain.from_iterable(mix(number, chance.randrange(1000)) for number in count())
    while True:
        yield b"".join(encode(line.split()) for line in islice(lines, pipeline))


def cpu_us(pid: int, port: int, mix: Mix, pipeline: int, requests: int, client_name: bytes = b"") -> float:
    """Microseconds of the server's CPU for each request of a mix. Raises ReplyError for an error reply."""
    with RawClient(port) as client:
        client.pipeline(PREPARATION)
    wire = list(islice(batches(mix, pipeline), requests // pipeline))
    reader = hiredis.Reader(notEnoughData=NotImplemented)
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(encode(["CLIENT", "SETNAME", client_name]))
        connection.recv(len(b"+OK\r\n"))
        before_s = cpu_s(pid)
        for batch in wire:
            connection.sendall(batch)
            for _ in range(pipeline):
                while (reply := reader.gets()) is NotImplemented:
                    if not (data := connection.recv(1 << 16)):
                        raise ConnectionError(f"the server on port {port} has closed the connection")
                    reader.feed(data)
                if isinstance(reply, hiredis.ReplyError):
                    raise reply
        return (cpu_s(pid) - before_s) / (len(wire) * pipeline) * 1e6


@click.command()
@baseline_option
@runs_option
@click.option("--subject", default=OURS, help="Another checkout or a real server, in place of this one.")
@click.option("--requests", default=20_000, show_default=True, type=click.IntRange(16), help="For each run.")
def main(baseline: str, runs: int, subject: str, requests: int) -> None:
    """Print the CPU time for each request of six mixes, beside that of a real server."""
    contenders = [Contender(name, program_named(name)) for name in (baseline, subject)]
    click.echo(f"{machine()}\n\n| mix | -P | {baseline} µs | {subject} µs | ratio |\n|---|{'---:|' * 4}")
    try:
        for pipeline in (1, 16):
            ratios = []
            for name, mix in MIXES.items():
                rounds = [
                    [
                        cpu_us(each.server.pid, each.server.port, mix, pipeline, requests)
                        for each in contenders
                    ]
                    for _ in range(runs)
                ]
                theirs, ours = map(statistics.median, zip(*rounds, strict=True))
                ratios.append(ours / theirs)
                click.echo(f"| {name} | {pipeline} | {theirs:.2f} | {ours:.2f} | {ours / theirs:.1f} |")
            click.echo(f"| geometric mean | {pipeline} | | | {statistics.geometric_mean(ratios):.2f} |")
    finally:
        for each in contenders:
            each.stop()


if __name__ == "__main__":
    main()
