"""The client's side of `scaling.py`. As a program, it times `move_slots` of any checkout on its path."""

from __future__ import annotations

import contextlib
import itertools
import json
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from redis import RedisCluster
from redis.exceptions import RedisClusterException, RedisError

Times = tuple[float, float]
"""The elapsed time and the CPU time, in seconds."""

_WRITE_INTERVAL_S = 0.002


def time_it(work: Callable[[], object], read_cpu_s: Callable[[], float]) -> Times:
    started_s, before_s = time.perf_counter(), read_cpu_s()
    work()
    return time.perf_counter() - started_s, read_cpu_s() - before_s


@contextlib.contextmanager
def using(port: int, key_count: int, *, writes: bool) -> Iterator[None]:
    """Fill a cluster, perhaps write to it during the block, and then check that it has all keys."""
    keys = [f"key:{number}" for number in range(key_count)]
    stopped = threading.Event()

    def write() -> None:
        for key in itertools.cycle(keys):
            # redis-py raises AttributeError if ASK names a node that it does not know yet.
            with contextlib.suppress(RedisError, RedisClusterException, AttributeError):
                client.set(key, "changed")
            if stopped.wait(_WRITE_INTERVAL_S):
                return

    with RedisCluster("127.0.0.1", port) as client:
        if keys:
            client.mset_nonatomic(dict.fromkeys(keys, "twenty bytes of data"))
        writer = threading.Thread(target=write if writes else None)
        writer.start()
        try:
            yield
        finally:
            stopped.set()
            writer.join()
    if keys:
        with RedisCluster("127.0.0.1", port) as client:
            assert None not in client.mget_nonatomic(keys), "keys were lost"


def _time_python(slot_count: int, key_count: int, writes: bool) -> list[Times]:
    from pyredis_cluster import Cluster

    with Cluster() as cluster, using(cluster.nodes[0].port, key_count, writes=writes):
        source = cluster.node_for(0)
        added: list[Any] = []

        def scale_out() -> None:
            added.append(cluster.add_node())
            cluster.move_slots(range(slot_count), added[0])

        def scale_in() -> None:
            cluster.move_slots(range(slot_count), source)
            cluster.remove_node(added[0])

        return [time_it(step, time.process_time) for step in (scale_out, scale_in)]


if __name__ == "__main__":
    json.dump(_time_python(*json.loads(sys.argv[1])), sys.stdout)
