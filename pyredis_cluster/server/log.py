"""The server's log, line for line as Redis prints it.

    PID:ROLE DD Mon YYYY HH:MM:SS.mmm LEVEL message

ROLE is `C` while the process starts, then `M`, `S` or `X` for primary, replica and sentinel; LEVEL is one of
`. - * #`. Scripts and supervisors wait for certain lines, so each line is written without delay.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
import traceback
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from pyredis_cluster.system import Locate, unmoved

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.server.log_formats import LogFormat
    from pyredis_cluster.system import Clock

DEBUG = 0
VERBOSE = 1
NOTICE = 2
WARNING = 3
_NOTHING = 4

_LEVELS = {"debug": DEBUG, "verbose": VERBOSE, "notice": NOTICE, "warning": WARNING, "nothing": _NOTHING}
_MARKS = ".-*#"
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_ONE_LINE = dict.fromkeys((*range(32), *range(127, 160), 8232, 8233), " ")

Write = Callable[[bytes], object]


class SystemLogger(Protocol):
    """Receives a copy of all log messages if `syslog-enabled` is set."""

    def write(self, level: int, message: str) -> None:
        """Log one message. It has no time and process id, because the system logger adds them."""


class Log:
    """The log of one server. Write errors are ignored, as in Redis."""

    def __init__(self, clock: Clock, write: Write, *, role: str = "C") -> None:
        """`write` is called with each log line, unless `to_file` has chosen a file."""
        self._clock = clock
        self._default_write = write
        self._write = write
        self._level = NOTICE
        self._second = -1
        self._second_text = ""
        self._format: LogFormat | None = None
        self.role = role
        self.locate: Locate = unmoved
        """Finds the log file and the pid file after their directory has moved."""
        self.system_logger: SystemLogger | None = None
        self.on_failure: Callable[[BaseException], None] | None = None
        """Called with each unexpected exception that is logged."""
        self.is_verbose = False
        """Whether messages of level verbose are logged. Callers check it before they build such messages."""

    def set_level(self, name: str) -> None:
        """Set the lowest level that is logged. `name` is a value of the directive `loglevel`."""
        self._level = _LEVELS[name]
        self.is_verbose = self._level <= VERBOSE

    def follow_format(self, config: Config) -> None:
        """Format further lines as `log-format` and `log-timestamp-format` say, if the version has them."""
        if config.has("log-format"):
            from pyredis_cluster.server.log_formats import LogFormat

            self._format = LogFormat(config)

    def to_file(self, path: str) -> None:
        """Append log lines to this file from now on; if `path` is empty, use the constructor's `write`."""
        self._write = FileWriter(path, lambda first: self.locate(first)) if path else self._default_write

    def debug(self, message: str) -> None:
        """Log a message of level debug."""
        self._log(DEBUG, message)

    def verbose(self, message: str) -> None:
        """Log a message of level verbose."""
        self._log(VERBOSE, message)

    def notice(self, message: str) -> None:
        """Log a message of level notice."""
        self._log(NOTICE, message)

    def warning(self, message: str) -> None:
        """Log a message of level warning."""
        self._log(WARNING, message)

    def failure(self, message: str, error: BaseException) -> None:
        """Log an unexpected exception with its traceback."""
        if self.on_failure is not None:
            self.on_failure(error)
        self._log(WARNING, message)
        if self._level <= WARNING:
            self._emit("".join(traceback.format_exception(error)))

    def raw(self, text: str) -> None:
        """Log `text` at level notice, without process id, role and timestamp. Used for the startup logo."""
        if self._level <= NOTICE:
            self._emit(text)

    def from_signal(self, message: str) -> None:
        """Log a message in the format of Redis's signal handlers, which has no date."""
        if self._level <= WARNING:
            self._emit(f"{os.getpid()}:signal-handler ({self._clock.unix_ns() // 1_000_000_000}) {message}\n")

    def _log(self, level: int, message: str) -> None:
        if level < self._level:
            return
        # A message may quote data of a client, which must not start a new log line.
        message = message.translate(_ONE_LINE)
        self._emit(self._line(_MARKS[level], message) + "\n")
        if self.system_logger is not None:
            self.system_logger.write(level, message)

    def _line(self, mark: str, message: str) -> str:
        now, line = self._now(), None
        if self._format is not None:
            now = self._format.time(self._clock.unix_ns()) or now
            line = self._format.line(self.role, now, mark, message)
        return line or f"{os.getpid()}:{self.role} {now} {mark} {message}"

    def _now(self) -> str:
        second, nanoseconds = divmod(self._clock.unix_ns(), 1_000_000_000)
        if second != self._second:
            local = time.localtime(second)
            self._second = second
            self._second_text = (
                f"{local.tm_mday:02d} {_MONTHS[local.tm_mon - 1]} {local.tm_year} "
                f"{local.tm_hour:02d}:{local.tm_min:02d}:{local.tm_sec:02d}."
            )
        return f"{self._second_text}{nanoseconds // 1_000_000:03d}"

    def _emit(self, text: str) -> None:
        with contextlib.suppress(OSError, ValueError):
            self._write(text.encode("utf-8", "surrogateescape"))


class FileWriter:
    """Appends to a file. It is opened for each line, so that log rotation can move it at any time."""

    def __init__(self, path: str, locate: Locate = unmoved) -> None:
        self._path = path
        self._locate = locate

    def __call__(self, data: bytes) -> None:
        with open(self._locate(self._path), "ab", buffering=0) as file:
            file.write(data)


def write_to_stdout(data: bytes) -> None:
    """Write to standard output, unbuffered."""
    sys.stdout.flush()
    while data:
        data = data[os.write(1, data) :]


def write_nowhere(data: bytes) -> None:
    """Discard the lines, for servers that run inside another program."""
