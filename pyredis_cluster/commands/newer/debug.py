"""Subcommands of DEBUG that are newer than the default version, and their help."""

from __future__ import annotations

from pyredis_cluster.commands.scripting import scripting_of
from pyredis_cluster.execution.additions import Additions, Around, around
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler, Wrap
from pyredis_cluster.execution.help import with_help
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply

debug = Additions("server")

_LAST_LINE = "    Enable or disable the reply buffer resize cron job"
_RESIZING_HELP = """
DICT-RESIZING <0|1>
    Does nothing: the server's dictionaries choose their size themselves.
"""
_SCRIPT_HELP = """
SCRIPT <LIST|<sha>>
    Write the source of all scripts, or of one, to the log.
"""
_SHA_LENGTH = 40


def with_subcommands(run: Around, help_text: str) -> Wrap:
    """Make a wrapper for DEBUG that adds `help_text` to DEBUG HELP, and passes other requests to `run`."""

    def dispatch(older: Handler, call: Call, argv: list[bytes]) -> Reply:
        if len(argv) == 2 and argv[1].lower() == b"help":
            return with_help(_LAST_LINE, help_text)(older)(call, argv)
        return run(older, call, argv)

    return around(dispatch)


def _dict_resizing(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """DEBUG DICT-RESIZING <0|1>: `OK`, without any effect."""
    return OK if argv[1].lower() == b"dict-resizing" and len(argv) == 3 else older(call, argv)


def _script(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """DEBUG SCRIPT <LIST | sha>: log the source of scripts. Raises NOSCRIPT for an unknown one."""
    name, which = argv[1].lower(), argv[-1].lower()
    if name != b"script" or len(argv) != 3 or (which != b"list" and len(which) != _SHA_LENGTH):
        return older(call, argv)
    known = scripting_of(call.server).scripts.known
    if which != b"list" and which not in known:
        raise CommandError("NOSCRIPT No matching script. Please use EVAL.")
    for sha in known if which == b"list" else [which]:
        source = known[sha].source.decode("utf-8", "replace")
        call.server.host.log.warning(f"SCRIPT SHA: {sha.decode()}\n{source}")
    return OK


debug.since("7.4.0,valkey-8.0.0", "DEBUG", wrap=with_subcommands(_dict_resizing, _RESIZING_HELP))
debug.since("7.4.0", "DEBUG", wrap=with_subcommands(_script, _SCRIPT_HELP))
