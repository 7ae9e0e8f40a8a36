"""Subcommands of DEBUG that are newer than the default version, and their help."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.execution.help import with_help
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply

debug = Additions("server")

_LAST_LINE = "    Enable or disable the reply buffer resize cron job"
_ADDED = """
DICT-RESIZING <0|1>
    Does nothing: the server's dictionaries choose their size themselves.
"""
_NO_SCRIPT = CommandError("ERR DEBUG SCRIPT is not supported by this server")


def _debug(call: Call, argv: list[bytes], older: Handler) -> Reply:
    """Run DEBUG as in Redis 7.4. `older` is its handler in Redis 7.2, and runs all subcommands known there.

    DICT-RESIZING 0|1 returns `OK`. Raises an error for DEBUG SCRIPT, because the server does not keep the
    source of scripts.
    """
    name = argv[1].lower()
    if name == b"help" and len(argv) == 2:
        return with_help(_LAST_LINE, _ADDED)(older)(call, argv)
    if name == b"dict-resizing" and len(argv) == 3:
        return OK
    if name == b"script":
        raise _NO_SCRIPT
    return older(call, argv)


debug.since("7.4.0,valkey-8.0.0", "DEBUG", wrap=lambda older: partial(_debug, older=older))
