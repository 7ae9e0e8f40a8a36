"""Runs a consumer group with redis-py, by instructions from stdin. `README.md` describes them.

Usage: consumers.py STREAM HOST:PORT...
"""

import contextlib
import sys
import threading
import time
from collections import Counter
from functools import partial

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException

GROUP = "workers"
CONSUMERS = ("anna", "bert")
BLOCK_MS = 50
STREAM = sys.argv[1]
NODES = [ClusterNode(host, int(port)) for host, port in (word.split(":") for word in sys.argv[2:])]


def connect() -> RedisCluster:
    """A client of the cluster. On a busy machine, the first attempts may time out."""
    create = partial(RedisCluster, startup_nodes=NODES, protocol=2, decode_responses=True, socket_timeout=0.5)
    for _ in range(10):
        with contextlib.suppress(RedisClusterException):
            return create()
    return create()


class Work:
    """A producer that adds numbers to the stream, and consumers that process them, until `stop` is called."""

    def __init__(self) -> None:
        self.added: list[int] = []
        self.processed: set[int] = set()
        self.acknowledged: Counter[str] = Counter()
        self.refused = self.streak = 0
        self.ending = False
        client = connect()
        if not client.exists(STREAM):
            client.xgroup_create(STREAM, GROUP, "0", mkstream=True)
        self.producer = threading.Thread(target=self.produce, daemon=True)
        self.consumers = [
            threading.Thread(target=self.consume, args=[name], daemon=True) for name in CONSUMERS
        ]
        for thread in (self.producer, *self.consumers):
            thread.start()

    def refuse(self) -> None:
        """Count an error, and sleep for 20 ms. The producer and consumers call this before they retry."""
        self.refused += 1
        self.streak = 0
        time.sleep(0.02)

    def produce(self) -> None:
        """Add numbers to the stream until `stop` is called."""
        client = connect()
        number = 0
        while not self.ending:
            number += 1
            try:
                client.xadd(STREAM, {"number": number})
                self.added.append(number)
            except (redis.RedisError, RedisClusterException):
                self.refuse()
            time.sleep(0.002)

    def consume(self, name: str) -> None:
        """Process and acknowledge entries until the producer has ended and no entries are left.

        After an error, begin with the entries that this consumer got but did not acknowledge. End with those,
        too: redis-py silently repeats a read whose reply is late, and the entries of that reply stay pending.
        """
        client = connect()
        after, is_drained = "0", False
        while True:
            is_last = not self.producer.is_alive()
            try:
                found = client.xreadgroup(GROUP, name, {STREAM: after}, count=10, block=BLOCK_MS)
                entries = found[0][1] if found else []
                for entry_id, fields in entries:
                    self.processed.add(int(fields["number"]))
                    self.acknowledged[entry_id] += client.xack(STREAM, GROUP, entry_id)
                    self.streak += 1
            except (redis.RedisError, RedisClusterException):
                self.refuse()
                after = "0"
                continue
            if not entries:
                if is_drained:
                    return
                is_drained = after == ">" and is_last
                after = "0" if is_drained else ">"

    def stop(self) -> str:
        """End the producer and wait until all entries are processed.

        Returns the numbers of added entries, errors, lost entries and repeated acknowledgements.
        """
        self.ending = True
        for thread in (self.producer, *self.consumers):
            thread.join()
        lost = len(set(self.added) - self.processed)
        again = sum(self.acknowledged.values()) - sum(map(bool, self.acknowledged.values()))
        return f"{len(self.added)} {self.refused} {lost} {again}"


def main() -> None:
    """Read one instruction per line from stdin, run it, and print its answer."""
    print("redis-py", redis.__version__, flush=True)
    work = None
    for line in sys.stdin:
        try:
            if line == "write\n":
                work = Work()
                answer = "writing"
            elif line == "progress\n":
                answer = f"{sum(work.acknowledged.values())} {work.refused} {work.streak}"
            else:
                answer = work.stop()
        except Exception as error:
            answer = f"! {type(error).__name__}: {error}".replace("\n", " ")
        print(answer, flush=True)


main()
