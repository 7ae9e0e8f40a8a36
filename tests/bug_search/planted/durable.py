"""What the mended twins do to survive a failover."""

import contextlib

import redis


def durably(client, command, key, *arguments):
    """Send an idempotent write until a replica has it.

    WAIT only covers the writes of its own connection, so both are sent, and repeated, together.
    """
    for _ in range(5):
        pipeline = client.get_redis_connection(client.get_node_from_key(key)).pipeline(transaction=False)
        try:
            reply, replicas = pipeline.execute_command(command, key, *arguments).wait(1, 1000).execute()
        except (redis.ConnectionError, redis.ResponseError):  # MOVED, ASK, or WAIT on what is now a replica
            client.nodes_manager.initialize()
        else:
            if replicas:
                return reply
    raise TimeoutError(f"no replica has {key}")


def persistently(command, *arguments):
    """Repeat an idempotent command of a sentinel client. Its own retries do not ask the sentinels again."""
    for _ in range(3):
        with contextlib.suppress(redis.ConnectionError):
            return command(*arguments)
    return command(*arguments)
