"""COMMANDLOG, which shows slow requests, large requests, and requests with large replies."""

from __future__ import annotations

from pyredis_cluster.commands.server.slowlog import entry_count, latest_entries
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN, LOADING, STALE
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.help import help_lines
from pyredis_cluster.execution.monitoring.slowlog import RequestLog
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply

commandlog = Group("server")

_SINCE = "valkey-8.1.0"
_TYPE = "type=<slow | large-request | large-reply>"
_TYPE_AS_TOKEN = "type=<SLOW | LARGE-REQUEST | LARGE-REPLY>"
_UNKNOWN_TYPE = "ERR type should be one of the following: slow, large-request, large-reply"

commandlog.container("COMMANDLOG", since=_SINCE, summary="A container for logs of slow and large requests.")


def _log(call: Call, name: bytes) -> RequestLog:
    valkey = call.server.valkey
    assert valkey is not None
    match name.lower():
        case b"slow":
            return call.server.slowlog
        case b"large-request":
            return valkey.large_requests
        case b"large-reply":
            return valkey.large_replies
    raise CommandError(_UNKNOWN_TYPE)


@commandlog.command(
    "COMMANDLOG GET",
    arity=4,
    flags=ADMIN | LOADING | STALE,
    since=_SINCE,
    complexity="O(N) where N is the number of entries returned",
    syntax=f"count {_TYPE}",
    summary="Returns the latest entries of a log.",
    tips=("request_policy:all_nodes", "nondeterministic_output"),
)
def commandlog_get(call: Call, argv: list[bytes]) -> Reply:
    """COMMANDLOG GET count <SLOW | LARGE-REQUEST | LARGE-REPLY>

    An array of entries, newest first: id, Unix time, microseconds or bytes, arguments, client address, client
    name. The count -1 means all. Raises an error for a lower count, and for an unknown log.
    """
    count = entry_count(argv[2])
    return latest_entries(_log(call, argv[3]), count)


@commandlog.command(
    "COMMANDLOG LEN",
    arity=3,
    flags=ADMIN | LOADING | STALE,
    since=_SINCE,
    syntax=_TYPE,
    summary="Counts the entries of a log.",
    tips=("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"),
)
def commandlog_len(call: Call, argv: list[bytes]) -> Reply:
    """COMMANDLOG LEN <SLOW | LARGE-REQUEST | LARGE-REPLY>

    The number of entries. Raises an error for an unknown log.
    """
    return len(_log(call, argv[2]).entries)


@commandlog.command(
    "COMMANDLOG RESET",
    arity=3,
    flags=ADMIN | LOADING | STALE,
    since=_SINCE,
    complexity="O(N) where N is the number of entries in the commandlog",
    syntax=_TYPE,
    summary="Deletes all entries of a log.",
    tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
)
def commandlog_reset(call: Call, argv: list[bytes]) -> Reply:
    """COMMANDLOG RESET <SLOW | LARGE-REQUEST | LARGE-REPLY>

    `OK`: all entries are deleted. Raises an error for an unknown log.
    """
    _log(call, argv[2]).clear()
    return OK


@commandlog.command(
    "COMMANDLOG HELP", arity=2, flags=LOADING | STALE, since=_SINCE, summary="Lists the subcommands."
)
def commandlog_help(call: Call, argv: list[bytes]) -> Reply:
    """COMMANDLOG HELP

    The help text, as an array of status lines.
    """
    return help_lines(argv[0], _HELP)


commandlog.since("valkey-9.0.0", "COMMANDLOG GET", syntax=f"count {_TYPE_AS_TOKEN}")
commandlog.since("valkey-9.0.0", "COMMANDLOG LEN", "COMMANDLOG RESET", syntax=_TYPE_AS_TOKEN)

_HELP = """
GET <count> <type>
    Return top <count> entries of the specified <type> from the commandlog (-1 mean all).
    Entries are made of:
    id, timestamp,
        time in microseconds for type of slow,
        or size in bytes for type of large-request,
        or size in bytes for type of large-reply
    arguments array, client IP and port,
    client name
LEN <type>
    Return the length of the specified type of commandlog.
RESET <type>
    Reset the specified type of commandlog.
"""
