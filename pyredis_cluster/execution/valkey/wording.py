"""Valkey's wording of the texts that it has taken over from Redis 7.2."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING

from pyredis_cluster.version import Version, has

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_PHRASES = {
    "valkey-9.1.0": {
        "This Redis command is not": "This Valkey command is not",
        "Script attempted to access a non local": "Attempted to access a non local",
    },
    "valkey-9.0.0": {"This Redis command is not": "This {name} command is not"},
    "valkey-8.0.0": {
        "LOADING Redis": "LOADING {name}",
        "BUSY Redis": "BUSY {name}",
        "MISCONF Redis": "MISCONF {name}",
        "check the Redis logs": "check the {name} logs",
        "DENIED Redis is running": "DENIED Running",
        "computers to Redis you": "computers, you",
        "connecting to Redis from": "connecting from",
        "MAKE SURE Redis is": "MAKE SURE it's",
        " Redis configuration": " configuration",
        "This Redis instance is not": "This instance is not",
        "in this Redis instance": "in this Valkey instance",
        "of this Redis instance": "of this Valkey instance",
        " If we weren't in a deep space mission I'd suggest to take a look at "
        "https://redis.io/topics/latency-monitor.": "",
        "since Redis 4.0 ": "",
        "No matching script. Please use EVAL.": "No matching script.",
        "Unknown Redis command": "Unknown command",
        "calling Redis command": "calling command",
        "for this redis lib call": "for this call",
        "Lua redis lib command arguments": "Command arguments",
        "redis.acl_check_cmd()": "server.acl_check_cmd()",
        "Redis Lua debugger": "Lua debugger",
        "[r]edis <cmd>        Execute a Redis": "[v]alkey <cmd>       Execute a",
        "logged Redis replies": "logged replies",
        "redis.debug()  ": "server.debug() ",
        "redis.breakpoint()  ": "server.breakpoint() ",
        "redis.breakpoint()": "server.breakpoint()",
        "<redis>": "<command>",
    },
}
"""For each Valkey release, newest first: Redis phrases and their replacements.

`{name}` stands for the result of `shown_name`, Valkey or Redis.
"""


def poses_as_redis(config: Config) -> bool:
    """Whether the server calls itself Redis, for clients that insist on that."""
    return config.flag("extended-redis-compatibility")


def shown_name(config: Config) -> str:
    """The server's name in replies: Valkey or Redis."""
    return "Redis" if poses_as_redis(config) else "Valkey"


def in_valkey_words(config: Config, text: bytes) -> bytes:
    """Convert a message of Redis 7.2 to the wording of a Valkey server with this configuration."""
    for phrase, replacement in _replacements(config.version, shown_name(config)):
        text = text.replace(phrase, replacement)
    return text


@lru_cache(maxsize=16)
def _replacements(of: Version, name: str) -> list[tuple[bytes, bytes]]:
    return [
        (phrase.encode(), replacement.format(name=name).encode())
        for since, phrases in _PHRASES.items()
        if has(of, since)
        for phrase, replacement in phrases.items()
    ]
