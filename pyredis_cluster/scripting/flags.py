"""Reads the flags that a script declares in its first line: `#!lua flags=no-writes,allow-stale`."""

from __future__ import annotations

from enum import Flag, auto

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.words import UnbalancedQuotes, split_words


class ScriptFlag(Flag):
    """Flags of scripts and functions. `COMPATIBLE` marks a script that does not begin with a `#!` line."""

    NO_WRITES = auto()
    ALLOW_OOM = auto()
    ALLOW_STALE = auto()
    NO_CLUSTER = auto()
    ALLOW_CROSS_SLOT_KEYS = auto()
    COMPATIBLE = auto()


NO_FLAGS = ScriptFlag(0)

FLAG_NAMES = {
    b"no-writes": ScriptFlag.NO_WRITES,
    b"allow-oom": ScriptFlag.ALLOW_OOM,
    b"allow-stale": ScriptFlag.ALLOW_STALE,
    b"no-cluster": ScriptFlag.NO_CLUSTER,
    b"allow-cross-slot-keys": ScriptFlag.ALLOW_CROSS_SLOT_KEYS,
}


def split_shebang(source: bytes, *, has_engines: bool = False) -> tuple[ScriptFlag, bytes]:
    """Split a script into the flags of its `#!` line and the source without that line's text.

    The line feed stays, so that lines keep their numbers. Raises CommandError if the line is invalid. With
    `has_engines` (Valkey 8.1 and later), the engine name `lua` is case-insensitive and is validated after the
    flags.
    """
    if not source.startswith(b"#!"):
        return ScriptFlag.COMPATIBLE, source
    line, feed, rest = source.partition(b"\n")
    if not feed:
        raise CommandError("ERR Invalid script shebang")
    try:
        words = split_words(line)
    except UnbalancedQuotes:
        words = []
    if not words:
        raise CommandError("ERR Invalid engine in script shebang")
    if words[0] != b"#!lua" and not has_engines:
        raise CommandError(b"ERR Unexpected engine in script shebang: " + words[0])
    flags = NO_FLAGS
    for word in words[1:]:
        if not word.startswith(b"flags="):
            raise CommandError(b"ERR Unknown lua shebang option: " + word)
        names = word.removeprefix(b"flags=")
        for name in names.split(b",") if names else ():
            if name not in FLAG_NAMES:
                raise CommandError(b"ERR Unexpected flag in script shebang: " + name)
            flags |= FLAG_NAMES[name]
    if words[0].lower() != b"#!lua":
        raise CommandError(b"ERR Could not find scripting engine '%b'" % words[0][2:])
    return flags, feed + rest
