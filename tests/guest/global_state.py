"""A program that uses every kind of server, and fails if that changes a global setting of its process.

It also fails for changes that last only a moment, since the user's threads run meanwhile. The exceptions are
`gc.freeze` and `gc.set_threshold`, which keep finalizers out of server code.
"""

from __future__ import annotations

import asyncio
import decimal
import gc
import locale
import logging
import os
import random
import resource
import signal
import socket
import sys
import tempfile
import threading
import time
import warnings

# What the dependencies change when they are imported is not ours to decide.
import redis.asyncio  # noqa: F401
import trustme  # noqa: F401

SETTERS = (
    *(gc.disable, os.chdir, os.umask, os.putenv, os.nice, resource.setrlimit),
    *(sys.setswitchinterval, sys.setrecursionlimit, sys.set_int_max_str_digits, socket.setdefaulttimeout),
)
used = set()


def watch(frame, event, function):
    if event == "c_call" and function in SETTERS:
        used.add(function.__name__)
    is_catching = event == "call" and frame.f_code is warnings.catch_warnings.__enter__.__code__
    if (
        is_catching
        and frame.f_back.f_code.co_name != "<module>"
        and frame.f_back.f_globals["__name__"].startswith("pyredis_cluster")
    ):
        used.add("catch_warnings")


def settings():
    mask = os.umask(0)
    os.umask(mask)
    return {
        "gc": (gc.isenabled(), gc.get_threshold(), gc.get_freeze_count(), [*gc.callbacks]),
        "signals": [signal.getsignal(number) for number in signal.valid_signals()],
        "blocked signals": signal.pthread_sigmask(signal.SIG_BLOCK, []),
        "limits": [
            resource.getrlimit(getattr(resource, name)) for name in dir(resource) if "RLIMIT_" in name
        ],
        "interpreter": (sys.getswitchinterval(), sys.getrecursionlimit(), sys.getdlopenflags(), [*sys.path]),
        "hooks": (sys.excepthook, sys.unraisablehook, threading.excepthook, sys.stdout, sys.stderr),
        "event loop policy": asyncio.events._event_loop_policy,
        "logging": (logging.root.level, [*logging.root.handlers], logging.getLoggerClass()),
        "warnings": [*warnings.filters],
        "random": random.getstate(),
        "process": (os.getcwd(), mask, dict(os.environ), locale.setlocale(locale.LC_ALL)),
        "decimal": repr(decimal.getcontext()),
        "time": dict(vars(time)),
        "threads": set(threading.enumerate()),
        "open files": len(os.listdir("/dev/fd")),
    }


def use_servers(directory):
    from pyredis_cluster import Cluster, SentinelGroup, Server, virtual_time
    from pyredis_cluster.interpreter.threads import find_threads

    config = {"dir": directory, "maxclients": 10**6, "logfile": "log", "unixsocket": f"{directory}/socket"}
    with Server(config=config, tls=True) as server:
        server.run("MSET", *range(20_000))
        server.run("EVAL", "return math.random() .. cjson.encode({1})", 0)
        server.stop(save=True)
        server.start()
        assert server.run("DBSIZE") == 10_000
    with Cluster(primaries=1) as cluster, SentinelGroup(replicas=1, sentinels=1, quorum=1):
        cluster.fail_over(cluster.replicas[0])

    @virtual_time
    async def in_virtual_time():
        class Library:
            clock = time.monotonic

        async with Server():
            return Library()

    assert abs(in_virtual_time().clock() - time.monotonic()) < 60
    # Where gevent is installed, `threading` does not list our threads.
    assert not find_threads("pyredis-cluster") | find_threads("pyredis-cluster collector")


before = settings()
with tempfile.TemporaryDirectory() as scratch:
    threading.setprofile(watch)
    sys.setprofile(watch)
    use_servers(scratch)
    sys.setprofile(None)
after = settings()
assert not used, used
assert not (changed := [name for name in after if after[name] != before[name]]), changed
