"""The entry points of the programs `pyredis-cluster`, `pyredis-sentinel` and `pyredis-cli`.

If the first argument is a subcommand, the others belong to it. Otherwise all are arguments of redis-server.
Modules are imported only when they are needed, so that a server starts within a fraction of a second.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import gc
import io
import os
import signal
import sys
from collections.abc import Callable, Sequence
from typing import ParamSpec

from pyredis_cluster.cli.exit_codes import INTERRUPTED

SUBCOMMANDS = frozenset({"up", "down", "logs", "run", "status", "cluster", "cli"})
"""The subcommands. A configuration file with such a name has to be given as `./up`."""
_WRITE_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.EPIPE)
_P = ParamSpec("_P")


def _report_write_errors(run: Callable[_P, int]) -> Callable[_P, int]:
    """Decorate a program so that it exits with code 1 and one line if its output cannot be written."""

    @functools.wraps(run)
    def guarded(*arguments: _P.args, **options: _P.kwargs) -> int:
        try:
            code = run(*arguments, **options)
            sys.stdout.flush()
        except OSError as error:
            if error.errno not in _WRITE_ERRORS:
                raise
            if error.errno != errno.EPIPE:  # A reader such as `head` has got all that it wanted.
                with contextlib.suppress(OSError):
                    print(f"Write error: {error}", file=sys.stderr, flush=True)
            with open(os.devnull, "wb") as null:  # Python would try again to write the rest when it exits.
                for number in (1, 2):
                    os.dup2(null.fileno(), number)
            return 1
        return code

    return guarded


@_report_write_errors
def main(arguments: Sequence[str] | None = None) -> int:
    """Run the program with `arguments`, or with those of `sys.argv`. Returns the exit code."""
    _open_standard_streams()
    _keep_exit_codes()
    program, *given = sys.argv
    words = list(given if arguments is None else arguments)
    try:
        if words[:1] == ["cli"]:
            return client_main(words[1:], "pyredis-cluster cli")
        if words and words[0] in SUBCOMMANDS:
            from pyredis_cluster.cli.commands import run_subcommand

            return run_subcommand(words)
        if words and words[0].isalpha() and not os.path.exists(words[0]):
            from pyredis_cluster.cli.texts import unknown_subcommand

            print(unknown_subcommand(words[0], SUBCOMMANDS), file=sys.stderr)
            return 1
        # Disable garbage collection during the imports, where it takes time and frees nothing. It is enabled
        # again when the server starts.
        gc.disable()
        from pyredis_cluster.cli.redis_server import run_redis_server

        return run_redis_server(words, program)
    except KeyboardInterrupt:
        # Ctrl-C was pressed before the server or the nodes started. After that, they handle it themselves.
        return INTERRUPTED


def _open_standard_streams() -> None:
    """Open the null device for each standard stream that is closed, and let standard output take any text.

    Otherwise the next socket or pipe would get the stream's file descriptor, and receive what is printed.
    """
    while (number := os.open(os.devnull, os.O_RDWR)) <= 2:
        if getattr(sys, name := ("stdin", "stdout", "stderr")[number]) is None:
            setattr(sys, name, os.fdopen(number, "w" if number else "r", encoding="utf-8", closefd=False))
    os.close(number)
    # On Windows, pipes and files have an encoding such as cp1252, which lacks most characters.
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.encoding != "utf-8":
        sys.stdout.reconfigure(errors="backslashreplace")


def _keep_exit_codes() -> None:
    """Restore the default handling of SIGCHLD if this process inherited it as ignored.

    While it is ignored, the system discards the exit codes of child processes.
    """
    if sys.platform != "win32" and signal.getsignal(signal.SIGCHLD) is signal.SIG_IGN:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)


@_report_write_errors
def sentinel_main() -> int:
    """Run `pyredis-sentinel`, which is the same as `pyredis-cluster --sentinel`. Returns the exit code."""
    _open_standard_streams()
    _keep_exit_codes()
    from pyredis_cluster.cli.redis_server import run_redis_server

    return run_redis_server(sys.argv[1:], "pyredis-sentinel")


@_report_write_errors
def client_main(arguments: Sequence[str] | None = None, program: str = "pyredis-cli") -> int:
    """Run `pyredis-cli`, which is the same as `pyredis-cluster cli`. Returns the exit code."""
    _open_standard_streams()
    try:
        from pyredis_cluster.cli.client.arguments import run_client

        return run_client(sys.argv[1:] if arguments is None else arguments, program)
    except KeyboardInterrupt:
        return INTERRUPTED
