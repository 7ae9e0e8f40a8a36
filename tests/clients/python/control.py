"""Kills and starts a server through the control address, with the default settings of redis-py."""

import os

import redis


def first_node(control):
    node = control.execute_command("FAULT", "NODES")[0]
    return node if isinstance(node, dict) else dict(zip(node[::2], node[1::2], strict=True))


with redis.Redis.from_url(os.environ["REDIS_CONTROL_URL"]) as control:
    address = first_node(control)[b"address"]
    for action in ("KILL", "START"):
        control.execute_command("FAULT", "NODE", address, action)
        print(action, first_node(control)[b"running"])
