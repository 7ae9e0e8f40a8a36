"""Increments counters with redis-py while the driver replaces a node. It repeats no request.

Arguments: `single` or `cluster`, `on` or `off` for maintenance notifications, and an address.
"""

import sys
import threading

import redis
from redis.backoff import NoBackoff
from redis.maint_notifications import MaintNotificationsConfig
from redis.retry import Retry

KEYS = ("a", "b", "c")
"""One key on each node, so that each writer keeps its connection."""


def main() -> None:
    """Write until the instruction `stop`."""
    mode, notifications, address = sys.argv[1:]
    host, port = address.split(":")
    client = (redis.RedisCluster if mode == "cluster" else redis.Redis)(
        host=host,
        port=int(port),
        protocol=3,
        socket_timeout=1,
        retry=Retry(NoBackoff(), 0),
        maint_notifications_config=MaintNotificationsConfig(enabled=notifications == "on"),
    )
    acknowledged = dict.fromkeys(KEYS, 0)
    errors: list[Exception] = []
    stop = threading.Event()

    def write(key: str) -> None:
        while not stop.is_set():
            try:
                client.incr(key)
                acknowledged[key] += 1
            except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
                errors.append(error)

    writers = [threading.Thread(target=write, args=(key,), daemon=True) for key in KEYS]
    for writer in writers:
        writer.start()
    print(f"redis-py {redis.__version__}", flush=True)
    while sys.stdin.readline() == "progress\n":
        print(*acknowledged.values(), flush=True)
    stop.set()
    for writer in writers:
        writer.join()
    stored = sum(int(client.get(key)) for key in KEYS)
    print(sum(acknowledged.values()), stored, len(errors), errors[:1], flush=True)


if __name__ == "__main__":
    main()
