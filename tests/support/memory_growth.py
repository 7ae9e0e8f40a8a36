"""Requests that make a server's memory grow without writing a key, and those that release it again."""

from __future__ import annotations

from collections.abc import Callable
from hashlib import shake_128
from typing import NamedTuple

Request = tuple[str, ...]


class Growth(NamedTuple):
    """`request` makes a request from a unique word. Without `release`, a disconnect releases the memory."""

    request: Callable[[str], Request]
    prepare: tuple[Request, ...] = ()
    release: Request = ()


def words(count: int, length: int) -> list[str]:
    """Different words with a common beginning, as the names in applications have."""
    return ["app_" + shake_128(b"%d" % n).hexdigest(length)[: length - 4] for n in range(count)]


def _library(word: str) -> Request:
    name = word[:20]
    code = f"#!lua name={name}\nredis.register_function('{name}', function() end) --{word}"
    return "FUNCTION", "LOAD", code


GROWTHS = {
    "scripts": Growth(lambda word: ("SCRIPT", "LOAD", f"return '{word}'"), release=("SCRIPT", "FLUSH")),
    "eval": Growth(lambda word: ("EVAL", f"return #'{word}'", "0"), release=("SCRIPT", "FLUSH")),
    "functions": Growth(_library, release=("FUNCTION", "FLUSH")),
    "channels": Growth(lambda word: ("SUBSCRIBE", word), release=("UNSUBSCRIBE",)),
    "patterns": Growth(lambda word: ("PSUBSCRIBE", word), release=("RESET",)),
    "shard channels": Growth(lambda word: ("SSUBSCRIBE", word)),
    "watched keys": Growth(lambda word: ("WATCH", word), release=("UNWATCH",)),
    "transaction": Growth(lambda word: ("SET", "key", word), (("MULTI",),)),
    "tracked keys": Growth(lambda word: ("GET", word), (("CLIENT", "TRACKING", "ON"),), ("FLUSHALL",)),
    "tracked prefixes": Growth(
        lambda word: ("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", word),
        release=("CLIENT", "TRACKING", "OFF"),
    ),
    "slow log": Growth(
        lambda word: ("EXISTS", word, word),
        (("CONFIG", "SET", "slowlog-max-len", "100000", "slowlog-log-slower-than", "0"),),
        ("CONFIG", "SET", "slowlog-max-len", "0"),
    ),
    "users": Growth(
        lambda word: ("ACL", "SETUSER", word[:20], "on", ">secret", "+get", f"~{word}"),
        release=("ACL", "DELUSER", *words(200, 20)),
    ),
    "acl log": Growth(
        lambda word: ("GET", word),
        (("CONFIG", "SET", "acllog-max-len", "100000"), ("ACL", "SETUSER", "default", "resetkeys")),
        ("ACL", "LOG", "RESET"),
    ),
    "error codes": Growth(
        lambda word: ("EVAL", "return redis.error_reply(ARGV[1])", "0", f"{word[:12]} failed"),
        release=("CONFIG", "RESETSTAT"),
    ),
}
"""The `release` of users deletes the first 200 of them."""
