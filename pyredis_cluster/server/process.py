"""Settings of the whole process: pid file, daemonizing, supervisors, limit of open files, system log."""

from __future__ import annotations

import contextlib
import errno
import os
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterable
from io import FileIO
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.server.log import Log

_RESERVED_FILES = 32


def exit_by_signal(number: int, *, may_dump_core: bool = True) -> None:
    """Terminate this process by a signal, ignoring handlers, so that its parent process sees a crash."""
    if not may_dump_core and sys.platform != "win32":
        import resource

        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with contextlib.suppress(OSError):  # SIGKILL has no handler
        signal.signal(number, signal.SIG_DFL)
    os.kill(os.getpid(), number)


class PidFile:
    """The file with the process id. Errors do not stop the server, as in Redis."""

    def __init__(self, path: str, log: Log) -> None:
        self.path = path
        self._log = log

    def write(self) -> None:
        """Write the pid file. An error is logged."""
        try:
            with open(self.path, "w", encoding="ascii", newline="") as file:
                file.write(f"{os.getpid()}\n")
        except OSError as error:
            self._log.warning(f"Failed to write PID file: {error.strerror}")

    def remove(self) -> None:
        """Remove the pid file."""
        self._log.notice("Removing the pid file.")
        with contextlib.suppress(OSError):
            os.unlink(self._log.locate(self.path))


class LingeringSockets:
    """Keeps the connections of a stopped server open until the process exits.

    Redis leaves it to the system to close them. So a client that sees the end of its connection after
    SHUTDOWN can rely on the process being gone, whereas Python needs some more milliseconds to exit.
    """

    def __init__(self) -> None:
        self._copies: list[int] = []

    def hold(self, descriptors: Iterable[int]) -> None:
        """Keep these sockets open. Do nothing on Windows, which would reset them at the exit."""
        if sys.platform != "win32":
            for descriptor in descriptors:
                with contextlib.suppress(OSError):
                    self._copies.append(os.dup(descriptor))

    def release(self) -> None:
        """Let the sockets close now, because the process goes on."""
        while self._copies:
            os.close(self._copies.pop())


def daemonize() -> Callable[[], None]:
    """Continue in the background, without a terminal. Only the child process returns from this function.

    The parent exits when the child calls the returned function, or ends. As in Redis, its exit code is 0 even
    if the child fails. Raises OSError if the platform cannot fork.
    """
    if not hasattr(os, "fork"):
        raise OSError(errno.ENOSYS, "daemonize is not supported on this platform")
    sys.stdout.flush()
    sys.stderr.flush()
    read_end, write_end = os.pipe()
    if os.fork():
        os.close(write_end)
        os.read(read_end, 1)  # Nothing is ever written: this returns when the child's end is closed.
        os._exit(0)
    os.close(read_end)
    os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for fd in (0, 1, 2):
        os.dup2(null, fd)
    if null > 2:
        os.close(null)
    return FileIO(write_end, "w").close


class Supervisor:
    """Reports the state of the server to upstart or systemd, if one of them supervises it."""

    def __init__(self, mode: str, log: Log) -> None:
        """`mode` is the value of `supervised`. With upstart, this call stops the process until SIGCONT."""
        self._systemd = ""
        self.name = "no"
        """The supervisor that was found, as INFO names it."""
        if mode in ("upstart", "auto") and (mode == "upstart" or "UPSTART_JOB" in os.environ):
            self._meet_upstart(log)
        elif mode in ("systemd", "auto") and (mode == "systemd" or "NOTIFY_SOCKET" in os.environ):
            self._meet_systemd(log)

    @property
    def is_present(self) -> bool:
        """Whether a supervisor was found."""
        return self.name != "no"

    def _meet_upstart(self, log: Log) -> None:
        if "UPSTART_JOB" not in os.environ or not hasattr(signal, "SIGSTOP"):
            log.warning("upstart supervision requested, but UPSTART_JOB not found!")
            return
        log.notice("supervised by upstart, will stop to signal readiness.")
        os.kill(os.getpid(), signal.SIGSTOP)
        del os.environ["UPSTART_JOB"]
        self.name = "upstart"

    def _meet_systemd(self, log: Log) -> None:
        address = os.environ.get("NOTIFY_SOCKET", "")
        if not address or not hasattr(socket, "AF_UNIX"):
            log.warning("systemd supervision requested or auto-detected, but NOTIFY_SOCKET not found!")
            return
        self._systemd = "\0" + address[1:] if address.startswith("@") else address
        self.name = "systemd"
        self.tell("STATUS=Redis is loading...\n")
        log.notice(
            "Supervised by systemd. Please make sure you set appropriate values for TimeoutStartSec and "
            "TimeoutStopSec in your service unit."
        )

    def tell(self, state: str) -> None:
        """Send a status message to systemd, if it supervises the server. Errors are ignored."""
        if not self._systemd:
            return
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.sendto(state.encode(), self._systemd)


def monotonic_clock() -> str:
    """The name of the monotonic clock, as Redis logs it."""
    name = time.get_clock_info("perf_counter").implementation
    return "POSIX clock_gettime" if name.startswith("clock_gettime") else name


def raise_open_files(max_clients: int, log: Log) -> int:
    """Raise the limit of open files for `max_clients` clients. Return how many clients are possible."""
    try:
        import resource
    except ImportError:
        return max_clients
    wanted = max_clients + _RESERVED_FILES
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or soft >= wanted:
        return max_clients
    allowed = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
    refused = ""
    for limits in ((wanted, max(wanted, hard)), (allowed, hard)):
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        except (OSError, ValueError) as error:
            refused = refused or (getattr(error, "strerror", None) or os.strerror(errno.EPERM))
        else:
            break
    reached = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if reached >= wanted:
        log.notice(f"Increased maximum number of open files to {wanted} (it was originally set to {soft}).")
        return max_clients
    served = max(reached - _RESERVED_FILES, 1)
    log.warning(
        f"You requested maxclients of {max_clients} requiring at least {wanted} max file descriptors."
    )
    log.warning(f"Server can't set maximum open files to {wanted} because of OS error: {refused}.")
    log.warning(
        f"Current maximum open files is {reached}. maxclients has been reduced to {served} to compensate for "
        "low ulimit. If you need higher maxclients increase 'ulimit -n'."
    )
    return served


class Syslog:
    """The platform's system logger."""

    def __init__(self, ident: str, facility: str) -> None:
        """Raises ImportError if the platform has no system logger."""
        import syslog

        self._syslog = syslog.syslog
        self._priorities = (syslog.LOG_DEBUG, syslog.LOG_INFO, syslog.LOG_NOTICE, syslog.LOG_WARNING)
        options = syslog.LOG_PID | syslog.LOG_NDELAY | syslog.LOG_NOWAIT
        syslog.openlog(ident, options, getattr(syslog, f"LOG_{facility.upper()}"))

    def write(self, level: int, message: str) -> None:
        """Write one message to the system log."""
        self._syslog(self._priorities[level], message)
