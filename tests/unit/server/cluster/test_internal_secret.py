"""The secret of a Redis 8 node gives all permissions, so clients must be unable to compute it."""

import random

from tests.support.inloop import serving
from tests.support.ports import free_port, release_port


async def id_and_secret():
    bus_port = free_port()
    try:
        async with serving(cluster_enabled="yes", cluster_port=bus_port, redis_version="8.0") as server:
            return server.cluster.my_id, server.cluster.internal_secret
    finally:
        release_port(bus_port)


async def test_the_secret_does_not_come_from_the_generator_of_public_numbers(monkeypatch):
    generator = random.Random
    monkeypatch.setattr(random, "Random", lambda: generator(1))
    node_id, secret = await id_and_secret()
    other_id, other_secret = await id_and_secret()
    assert node_id == other_id
    assert secret != other_secret
    assert len(secret) == 40
