"""Parses the options with which FAULT NODE and FAULT ADD start a node, such as its version."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.config.directives import find
from pyredis_cluster.execution.interfaces.control import StartOptions
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer_between

_LAST_PORT: Final = 65535
_MOST_MS: Final = 2**31
_BAD_PORT: Final = CommandError("ERR PORT takes a port, or 0 for a free one")
_BAD_DURATION: Final = CommandError("ERR LOADING takes milliseconds")


def parse_start_options(words: Sequence[bytes], *, is_new: bool = False) -> StartOptions | None:
    """Return None if there are no words. A new node accepts only settings. Raises CommandError."""
    if not words:
        return None
    options = StartOptions()
    while words:
        match [words[0].upper(), *words[1:]]:
            case [b"REDIS-VERSION", version, *words]:
                options.redis_version = version.decode("utf-8", "replace")
            case [b"VALKEY-VERSION", version, *words]:
                options.valkey_version = version.decode("utf-8", "replace")
            case [b"CONFIG", name, value, *words]:
                options.config[_find_settable(name)] = value.decode("utf-8", "surrogateescape")
            case [b"UNSET", name, *words]:
                options.config[_find_settable(name)] = ()
            case [b"PORT", port, *words] if not is_new:
                options.port = integer_between(port, 0, _LAST_PORT, _BAD_PORT)
            case [b"LOSE-FILES", *words] if not is_new:
                options.lose_files = True
            case [b"LOADING", duration, *words] if not is_new:
                options.loading_ms = integer_between(duration, 0, _MOST_MS, _BAD_DURATION)
            case _:
                raise SYNTAX_ERROR
    return options


def _find_settable(name: bytes) -> str:
    """Return the canonical name of a directive that CONFIG SET allows by default. Raises CommandError."""
    directive = find(name.lower())
    if directive is None:
        raise CommandError(f"ERR CONFIG SET has no directive {name.decode('utf-8', 'replace')!r}")
    if directive.immutable or directive.protected:
        raise CommandError(f"ERR FAULT cannot set '{directive.name}', which is immutable or protected")
    return directive.name
