"""The variants of commands that Redis 6.2 and later added, such as LPOP with a count.

A server that emulates a service with Redis 6.0 refuses them. The provider check reports those that are newer
than the version of the service.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import takewhile
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.commands.streams.ids import INVALID_ID
from pyredis_cluster.protocol.errors import (
    SYNTAX_ERROR,
    CommandError,
    former_subcommand_syntax,
    wrong_arity,
)
from pyredis_cluster.version import Version, has

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Request

_Matcher = Callable[["Request"], bool]


class CommandVariant(NamedTuple):
    """A syntax variant of `commands`, such as a new option, that exists only from the versions in `since`.

    `is_used` tells whether a request uses it. Older versions reply with `error`.
    """

    since: str
    commands: str
    is_used: _Matcher
    error: str | Callable[[Request], CommandError] = SYNTAX_ERROR


def _match_longer_than(count: int) -> _Matcher:
    """Return a matcher for requests with more than `count` words."""
    return lambda argv: len(argv) > count


def _match_option(names: bytes, start: int, step: int = 1) -> _Matcher:
    """Return a matcher for requests that have one of the options `names` in `argv[start::step]`."""
    return lambda argv: any(word.upper() in names.split() for word in argv[start::step])


def _match_leading_option(names: bytes) -> _Matcher:
    """Return a matcher for requests that have one of `names` between the key and the first number."""
    return lambda argv: any(word.upper() in names.split() for word in takewhile(bytes.isalpha, argv[2:]))


def _match_exclusive_range(start: int) -> _Matcher:
    """Return a matcher for requests in which the range at `argv[start]` has an exclusive bound."""
    return lambda argv: any(word.startswith(b"(") for word in argv[start : start + 2])


def _parse_xadd_head(argv: Request) -> Request:
    """Return the option names of an XADD request, followed by its entry ID."""
    head = []
    words = (word.upper() for word in argv[2:] if word not in (b"~", b"="))
    for word in words:
        head.append(word)
        if word in (b"MAXLEN", b"MINID", b"LIMIT"):
            next(words, None)  # Skip the option's value.
        elif not word.isalpha():
            break
    return head


def _match_xadd_option(names: bytes) -> _Matcher:
    """Return a matcher for XADD requests that have one of the options `names`."""
    return lambda argv: _match_option(names, 0)(_parse_xadd_head(argv))


def _arity_error(argv: Request) -> CommandError:
    return wrong_arity(argv[0].decode("latin-1").lower())


_GEOADD_SYNTAX_ERROR: Final = "ERR syntax error. Try GEOADD key [x1] [y1] [name1] [x2] [y2] [name2] ... "
_VARIANTS: Final = (
    CommandVariant("6.2", "lpop rpop", _match_longer_than(2), _arity_error),
    CommandVariant("6.2", "hello", lambda argv: len(argv) == 1, _arity_error),
    CommandVariant("6.2", "set", _match_option(b"GET EXAT PXAT", 3)),
    CommandVariant("6.2", "zadd", _match_leading_option(b"GT LT")),
    CommandVariant("6.2", "zrange", _match_option(b"BYSCORE BYLEX REV LIMIT", 4)),
    CommandVariant("6.2", "geoadd", _match_leading_option(b"NX XX CH"), _GEOADD_SYNTAX_ERROR),
    CommandVariant(
        "6.2", "georadius georadius_ro georadiusbymember georadiusbymember_ro", _match_option(b"ANY", 7)
    ),
    CommandVariant("6.2", "xadd", _match_xadd_option(b"NOMKSTREAM MINID LIMIT"), INVALID_ID),
    CommandVariant("6.2", "xtrim", _match_option(b"MINID LIMIT", 2)),
    CommandVariant("6.2", "xrange xrevrange", _match_exclusive_range(2), INVALID_ID),
    CommandVariant("6.2", "xpending", _match_longer_than(7)),
    CommandVariant("6.2", "xpending", _match_exclusive_range(3), INVALID_ID),
    CommandVariant("6.2", "flushall flushdb", _match_option(b"SYNC", 1)),
    CommandVariant("6.2", "script|flush", _match_longer_than(2), former_subcommand_syntax),
    CommandVariant("6.2", "client|pause", _match_longer_than(3), former_subcommand_syntax),
    CommandVariant("6.2", "client|list", _match_option(b"ID", 2, 2)),
    CommandVariant("6.2", "client|kill", _match_option(b"LADDR", 2, 2)),
    CommandVariant("7.0", "expire pexpire expireat pexpireat config|get xsetid", _match_longer_than(3)),
    CommandVariant("7.0", "set", lambda argv: {b"NX", b"GET"} <= set(map(bytes.upper, argv[3:]))),
    CommandVariant("7.0", "bitcount config|set", _match_longer_than(4)),
    CommandVariant("7.0", "bitpos", _match_longer_than(5)),
    CommandVariant("7.0", "info", _match_longer_than(2)),
    CommandVariant(
        "7.0", "xadd", lambda argv: any(word.endswith(b"-*") for word in _parse_xadd_head(argv)), INVALID_ID
    ),
    CommandVariant("7.0", "xgroup|create xgroup|setid", _match_option(b"ENTRIESREAD", 5)),
    CommandVariant("7.0", "eval", lambda argv: argv[1].startswith(b"#!")),
    CommandVariant("7.0", "script|load", lambda argv: argv[-1].startswith(b"#!")),
    CommandVariant("7.2", "zrank zrevrank", _match_longer_than(3)),
    CommandVariant("7.4,valkey-8.0", "hscan", _match_option(b"NOVALUES", 3, 2)),
    CommandVariant("7.4,valkey-8.0", "client|kill", _match_option(b"MAXAGE", 2, 2)),
    CommandVariant("8.2", "xadd", _match_xadd_option(b"KEEPREF DELREF ACKED")),
    CommandVariant("8.2", "xtrim", _match_option(b"KEEPREF DELREF ACKED", 2)),
    CommandVariant("8.4,valkey-8.1", "set", _match_option(b"IFEQ", 3)),
    CommandVariant("8.4", "set", _match_option(b"IFNE IFDEQ IFDNE", 3)),
)
_VARIANTS_BY_COMMAND: Final = {
    name: [other for other in _VARIANTS if name in other.commands.split()]
    for variant in _VARIANTS
    for name in variant.commands.split()
}


def find_form_error(version: Version, command: str, argv: Request) -> CommandError | None:
    """Return the error with which `version` refuses a request that uses newer syntax, or else None.

    `command` is the full name, such as `client|kill`. The caller must have checked the number of arguments.
    """
    for variant in _VARIANTS_BY_COMMAND.get(command, ()):
        if not has(version, variant.since) and variant.is_used(argv):
            return variant.error(argv) if callable(variant.error) else CommandError(variant.error)
    return None
