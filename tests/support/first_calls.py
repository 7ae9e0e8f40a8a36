"""A program that calls each command once on a new server, and prints the server's timings as JSON.

    python -m tests.support.first_calls VERSION

It needs a new process, in which nothing is imported yet. The server's clocks jump by `JUMP_S` whenever it
imports a module or starts Lua, so the result does not depend on the speed of the machine.
"""

from __future__ import annotations

import contextlib
import json
import sys
import threading
import time
from typing import Any

from pyredis_cluster.interpreter import real_time

JUMP_S = 100

_WITH_ARGUMENTS = [
    *("COMMAND", "COMMAND DOCS", "COMMAND DOCS get", "COMMAND LIST", "INFO everything", "MEMORY STATS"),
    *("ACL CAT read", "ACL SETUSER ann on >secret +@read", "AUTH default any", "CONFIG GET *", "LOLWUT"),
    *("SET text " + "x" * 100, "DUMP text", "SAVE", "DEBUG RELOAD", "DEBUG DIGEST", "BGREWRITEAOF"),
    *("GEOADD places 1 1 a", "GEOSEARCH places FROMLONLAT 1 1 BYRADIUS 1 km"),
    "ZADD large " + " ".join(f"{number} {number}" for number in range(5000)),
    "ZRANGE large 0 0",
    *("FT.CREATE index SCHEMA t TEXT", "HSET document t running", "FT.SEARCH index runs"),
]


def _make_clocks_jump() -> list[str]:
    """Replace the clocks of servers. Returns a list that gets the cause of each jump."""
    causes: list[str] = []

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if threading.current_thread() is threading.main_thread():
            return
        if event == "exec" and arguments[0].co_filename.endswith(".py"):
            causes.append(arguments[0].co_filename)
        elif event == "open" and str(arguments[0]).endswith(".lua"):
            causes.append(str(arguments[0]))

    sys.addaudithook(audit)
    real_time.perf_counter_ns = lambda: time.perf_counter_ns() + len(causes) * JUMP_S * 10**9
    real_time.unix_ns = lambda: time.time_ns() + len(causes) * JUMP_S * 10**9
    return causes


def main(version: str) -> None:
    """Send the requests, and print the result."""
    causes = _make_clocks_jump()

    import redis

    from pyredis_cluster import Server

    threshold_s = JUMP_S // 2
    config = {
        "slowlog-log-slower-than": threshold_s * 10**6,
        "latency-monitor-threshold": threshold_s * 1000,
        "enable-debug-command": "yes",
    }
    with Server(redis_version=version, config=config) as server:
        client = redis.Redis(port=server.port)
        causes_at_start = len(causes)
        # Commands are timed in several places: at their first call, at later ones, and in a transaction.
        with contextlib.suppress(redis.ResponseError):
            client.eval("return 1", -1)
        client.eval("return 1", 0)
        with client.pipeline() as transaction:
            transaction.incrbyfloat("float", "1e400").execute(raise_on_error=False)
        client.execute_command("FUNCTION", "LIST")
        client.function_load("#!lua name=l\nredis.register_function('f', function() return 1 end)")
        requests = [line.split() for line in _WITH_ARGUMENTS]
        client.response_callbacks.clear()
        for name, arity, flags, *_ in client.execute_command(b"COMMAND"):
            if {b"write", b"readonly"} & set(flags) and not {b"admin", b"blocking"} & set(flags):
                requests.append([name, *["1"] * (abs(arity) - 1)])
        with client.pipeline(transaction=False) as pipeline:
            for words in requests:
                pipeline.execute_command(*words)
            pipeline.execute(raise_on_error=False)
        slow_log = client.execute_command("SLOWLOG", "GET", 1000)
        latency = client.execute_command("LATENCY", "LATEST")
        result = {
            "jumps": len(causes) - causes_at_start,
            "slow": [b" ".join(entry[3][:2]).decode() for entry in slow_log],
            "events": [event.decode() for event, *_ in latency],
            "info": client.execute_command("INFO", "commandstats", "latencystats").decode(),
        }
    print(json.dumps(result))


if __name__ == "__main__":
    main(sys.argv[1])
