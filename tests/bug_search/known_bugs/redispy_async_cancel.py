"""redis/redis-py#2665: after a cancelled request, the next one gets its late reply."""

import asyncio
import os

from redis.asyncio import Redis


async def cached(client, key):
    """A cache must not hold up the request: after 0.5 s it counts as a miss."""
    try:
        return await asyncio.wait_for(client.get(key), 0.5)
    except TimeoutError:
        return None


async def main():
    client = Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    await client.mset({"ann": "of ann", "bob": "of bob"})
    for user in ("ann", "bob"):
        value = await cached(client, user)
        assert value in (None, f"of {user}"), f"{user} got the value {value}"


asyncio.run(asyncio.wait_for(main(), 15))
