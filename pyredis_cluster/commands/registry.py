"""The table of all commands. A module of handlers is imported when one of its commands is first needed.

Importing all of them would take a quarter of the time until a server answers, and few users need all.
Commands that are newer than the default version are in the package `newer`, which is only imported for a
server that has them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.command import Command, Group
from pyredis_cluster.version import DEFAULT, Version

MODULES: Final = {
    "acknowledgements": "wait waitaof",
    "acl": "acl",
    "append_only": "bgrewriteaof",
    "bitfields": "bitfield bitfield_ro",
    "bitmaps": "setbit getbit bitcount bitpos bitop",
    "client_control": "client",
    "client_tracking": "client",
    "clients": "client",
    "cluster": "cluster readonly readwrite asking",
    "cluster_changes": "cluster",
    "cluster_views": "cluster",
    "command": "command",
    "config": "config",
    "connection": "auth hello ping echo quit reset select",
    "debug": "debug",
    "dump": "restore-asking dump restore",
    "expiry": "expire pexpire expireat pexpireat persist ttl pttl expiretime pexpiretime",
    "functions": "fcall fcall_ro function",
    "generic": "del unlink exists touch type rename renamenx move copy",
    "geo": "geoadd geopos geohash geodist",
    "geo_search": "georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore",
    "hash_picks": "hrandfield hscan",
    "hashes": "hset hmset hsetnx hget hmget hdel hlen hstrlen hexists hkeys hvals hgetall hincrby "
    "hincrbyfloat",
    "hyperloglog": "pfadd pfcount pfmerge pfdebug pfselftest",
    "info": "info",
    "keys": "keys randomkey scan",
    "latency": "latency",
    "list_elements": "lrange lindex lset linsert lrem ltrim lpos",
    "list_moves": "lmove rpoplpush lmpop blmpop blpop brpop blmove brpoplpush",
    "lists": "lpush rpush lpushx rpushx lpop rpop llen",
    "memory": "memory",
    "migrate": "migrate",
    "module": "module",
    "object": "object",
    "persistence": "save bgsave lastsave",
    "pubsub": "subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe publish spublish pubsub",
    "replication": "psync sync replconf role",
    "replication_roles": "replicaof slaveof failover",
    "scripting": "eval evalsha eval_ro evalsha_ro script",
    "server": "dbsize flushdb flushall swapdb time lolwut shutdown",
    "set_algebra": "sinter sintercard sinterstore sunion sunionstore sdiff sdiffstore",
    "set_picks": "spop srandmember sscan",
    "sets": "sadd srem scard sismember smismember smembers smove",
    "slowlog": "slowlog monitor",
    "sort": "sort sort_ro",
    "sorted_set_algebra": "zunion zinter zdiff zunionstore zinterstore zdiffstore zintercard",
    "sorted_set_pops": "zpopmin zpopmax zmpop bzmpop bzpopmin bzpopmax",
    "sorted_set_ranges": "zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex "
    "zrangestore",
    "sorted_set_spans": "zcount zlexcount zremrangebyrank zremrangebyscore zremrangebylex",
    "sorted_sets": "zadd zincrby zrem zcard zscore zmscore zrank zrevrank zscan zrandmember",
    "stream_claims": "xpending xclaim xautoclaim",
    "stream_groups": "xgroup xack",
    "stream_info": "xinfo",
    "stream_reads": "xread xreadgroup",
    "streams": "xadd xtrim xdel xlen xrange xrevrange xsetid",
    "string_bulk": "mget mset msetnx",
    "string_counters": "incr decr incrby decrby incrbyfloat",
    "string_lcs": "lcs",
    "string_ranges": "append strlen setrange getrange substr",
    "strings": "get set setnx setex psetex getset getdel getex",
    "transactions": "multi discard exec watch unwatch",
}
"""For each module of handlers, the commands that it declares or adds subcommands to.

`tests/unit/test_registry.py` compares this with the declarations.
"""


def _imported(module: str) -> ModuleType:
    return import_module(f"pyredis_cluster.commands.{module}")


def _groups_in(module: ModuleType) -> list[Group]:
    """The groups that a module defines, or imports in order to add commands to them."""
    return [each for each in vars(module).values() if isinstance(each, Group)]


class _Commands(Mapping[bytes, Command]):
    """The commands by their names in lower case. Listing or testing names imports nothing."""

    def __init__(self) -> None:
        self._modules: dict[bytes, list[str]] = {}
        for module, names in MODULES.items():
            for name in names.encode().split():
                self._modules.setdefault(name, []).append(module)
        self._found: dict[bytes, Command] = {}

    def __getitem__(self, name: bytes) -> Command:
        if name not in self._found:
            groups = [group for module in self._modules[name] for group in _groups_in(_imported(module))]
            self._found[name] = next(group.commands[name] for group in groups if name in group.commands)
        return self._found[name]

    def __contains__(self, name: object) -> bool:
        return name in self._modules

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)


COMMANDS: Final[Mapping[bytes, Command]] = _Commands()
"""The commands of the default version."""


@cache
def commands_for(of: Version) -> Mapping[bytes, Command]:
    """All commands of the default version, plus the additions and changes of version `of` if it is newer.

    The differences of older versions are not applied here; `commands_as_of` does that.
    """
    if of <= DEFAULT:
        return COMMANDS
    from pyredis_cluster.commands.newer import newer_commands

    return newer_commands(COMMANDS, of)


if not TYPE_CHECKING:  # Hidden from type checkers: with `__getattr__`, they would accept any name.

    def __getattr__(name: str) -> tuple[object, ...]:
        """`GROUPS` and `EXTENSIONS`, kept for compatibility: all groups, and all modules of handlers."""
        if name not in ("GROUPS", "EXTENSIONS"):
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        modules = tuple(map(_imported, MODULES))
        groups = dict.fromkeys(group for module in modules for group in _groups_in(module))
        return tuple(groups) if name == "GROUPS" else modules
