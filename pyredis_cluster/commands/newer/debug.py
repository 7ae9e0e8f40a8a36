"""Subcommands of DEBUG that are newer than the default version, and their help."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.scripting import scripting_of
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
_SCRIPT_HELP = """
SCRIPT <LIST|<sha>>
    Write the source of all scripts, or of one, to the log.
"""
_SHA_LENGTH = 40


def _debug(call: Call, argv: list[bytes], older: Handler) -> Reply:
    """Run DEBUG as in Redis 7.4. `older` is its handler in Redis 7.2, and runs all subcommands known there.

    DICT-RESIZING 0|1 returns `OK`.
    """
    name = argv[1].lower()
    if name == b"help" and len(argv) == 2:
        return with_help(_LAST_LINE, _ADDED)(older)(call, argv)
    if name == b"dict-resizing" and len(argv) == 3:
        return OK
    return older(call, argv)


debug.since("7.4.0,valkey-8.0.0", "DEBUG", wrap=lambda older: partial(_debug, older=older))


def _debug_script(call: Call, argv: list[bytes], older: Handler) -> Reply:
    """DEBUG SCRIPT <LIST | sha>: log the source of scripts. Raises NOSCRIPT for an unknown one."""
    name, which = argv[1].lower(), argv[-1].lower()
    if name == b"help" and len(argv) == 2:
        return with_help(_LAST_LINE, _SCRIPT_HELP)(older)(call, argv)
    if name != b"script" or len(argv) != 3 or (which != b"list" and len(which) != _SHA_LENGTH):
        return older(call, argv)
    known = scripting_of(call.server).scripts.known
    if which != b"list" and which not in known:
        raise CommandError("NOSCRIPT No matching script. Please use EVAL.")
    for sha in known if which == b"list" else [which]:
        source = known[sha].source.decode("utf-8", "replace")
        call.server.host.log.warning(f"SCRIPT SHA: {sha.decode()}\n{source}")
    return OK


debug.since("7.4.0", "DEBUG", wrap=lambda older: partial(_debug_script, older=older))
