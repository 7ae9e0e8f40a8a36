"""redis/redis-py#2224: a cluster pipeline keeps using a primary that has died."""

import os
import time

from redis.cluster import ClusterNode, RedisCluster

nodes = [ClusterNode(n.split(":")[0], int(n.split(":")[1])) for n in os.environ["REDIS_NODES"].split(",")]
client = RedisCluster(startup_nodes=nodes, socket_timeout=1, socket_connect_timeout=1)


def save(value):
    """As a service would: an error fails one request, and the next one tries again."""
    end = time.monotonic() + 8
    while True:
        try:
            assert client.pipeline().set("c", value).get("c").execute() == [True, value]
            return
        except Exception:
            if time.monotonic() > end:
                raise
            time.sleep(0.2)


save(b"first")
save(b"second")
