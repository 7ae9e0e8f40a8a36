"""`--stat` and `--latency`: poll a server, and reconnect whenever the connection is lost."""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from typing import Final

from pyredis_cluster.cli.client.connection import NoConnectionError
from pyredis_cluster.cli.client.output import Format, decode_text, say
from pyredis_cluster.cli.client.replies import Reply
from pyredis_cluster.cli.client.session import RefusedError, Session

_HEADING: Final = (
    "------- data ------ --------------------- load -------------------- - child -\n"
    "keys       mem      clients blocked requests            connections          "
)
_ROWS_PER_HEADING: Final = 20
_ACTIVITIES: Final = {"rdb_bgsave_in_progress": "SAVE", "aof_rewrite_in_progress": "AOF", "loading": "LOAD"}
_LATENCY_LINES: Final[dict[Format, str]] = {
    "formatted": "min: {}, max: {}, avg: {:.2f} ({} samples)",
    "raw": "{} {} {:.2f} {}",
    "csv": "{},{},{:.2f},{}",
    "json": '{{"min": {}, "max": {}, "avg": {:.2f}, "count": {}}}',
}
_PING_PAUSE_S: Final = 0.01
_RECONNECT_PAUSE_S: Final = 1
_DEFAULT_HISTORY_INTERVAL_S: Final = 15

if sys.platform == "win32":  # Its console may not understand escape sequences.
    _CLEAR_LATENCY = _CLEAR_NOTICE = "\r" + " " * 70 + "\r"
else:
    _CLEAR_LATENCY, _CLEAR_NOTICE = "\x1b[0G\x1b[2K", "\r\x1b[0K"


def show_statistics(session: Session) -> None:
    """Run `--stat`: print a row of figures from INFO at each interval, until Ctrl-C.

    Raises NoConnectionError and RefusedError.
    """
    requests_before = 0
    for row, (reply, _) in enumerate(_poll(session, b"INFO", session.settings.interval_s or 1)):
        info = decode_text(reply.text)
        if reply.is_error:
            raise RefusedError(f"ERROR: {info}")
        if row % _ROWS_PER_HEADING == 0:
            say(_HEADING)
        requests = _read_info_field(info, "total_commands_processed")
        new_requests = requests - requests_before if requests_before else 0
        say(_format_row(info, f"{requests} (+{new_requests})"))
        requests_before = requests


def _format_row(info: str, requests: str) -> str:
    """Format one row of `--stat` from the reply to INFO. `requests` is the text for the requests column."""
    keys = sum(map(int, re.findall(r"(?m)^db[0-9]+:keys=([0-9]+)", info)))
    memory = _format_size(_read_info_field(info, "used_memory"))
    clients = _read_info_field(info, "connected_clients")
    blocked = _read_info_field(info, "blocked_clients")
    connections = _read_info_field(info, "total_connections_received")
    activity = "+".join([label for name, label in _ACTIVITIES.items() if _read_info_field(info, name)])
    return f"{keys:<11}{memory:<8} {clients:<8}{blocked:<8}{requests:<19} {connections:<12}{activity}"


def _read_info_field(info: str, name: str) -> int:
    """Return the integer field `name` of an INFO reply, or 0 if it is missing, as it may be on a sentinel."""
    match = re.search(rf"(?m)^{name}:([0-9]+)", info)
    return int(match[1]) if match else 0


def _format_size(size: int) -> str:
    for unit, factor in ("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10):
        if size >= factor:
            return f"{size / factor:.2f}{unit}"
    return f"{size}B"


@dataclass(slots=True)
class _Latencies:
    """The minimum, maximum and total of the PING round-trip times measured since `start_ms`."""

    start_ms: int
    min_ms: int = sys.maxsize
    max_ms: int = 0
    total_ms: int = 0
    samples: int = 0

    def add(self, latency_ms: int) -> None:
        self.min_ms = min(self.min_ms, latency_ms)
        self.max_ms = max(self.max_ms, latency_ms)
        self.total_ms += latency_ms
        self.samples += 1

    def format_line(self, style: Format) -> str:
        average_ms = self.total_ms / self.samples
        return _LATENCY_LINES[style].format(self.min_ms, self.max_ms, average_ms, self.samples)


def show_latency(session: Session, *, keeps_history: bool) -> None:
    """Run `--latency`: send PING continuously, and print the minimum, maximum and average round-trip time.

    In the terminal format, one line is updated until Ctrl-C. The other formats print one line after the
    interval, and return. With `keeps_history`, they print a line for every PING instead, and in all formats
    the figures are reset after each interval. Raises NoConnectionError and RefusedError.
    """
    style = session.output.format
    interval_s = session.settings.interval_s or (_DEFAULT_HISTORY_INTERVAL_S if keeps_history else 1)
    latencies = _Latencies(_now_ms())
    for _, latency_ms in _poll(session, b"PING", _PING_PAUSE_S):
        latencies.add(latency_ms)
        elapsed_s = (_now_ms() - latencies.start_ms) / 1000
        if style == "formatted":
            _write_unescaped(_CLEAR_LATENCY + latencies.format_line(style))
        elif keeps_history:
            say(latencies.format_line(style))
        elif elapsed_s > interval_s:
            say(latencies.format_line(style))
            return
        if keeps_history and elapsed_s > interval_s:
            say(f" -- {elapsed_s:.2f} seconds range")
            latencies = _Latencies(_now_ms())


def _poll(session: Session, command: bytes, pause_s: float) -> Iterator[tuple[Reply, int]]:
    """Send a command forever, and yield each reply with the milliseconds that it took.

    If the connection is lost, reconnect; that time counts, too. Raises NoConnectionError if the first request
    gets no reply, and RefusedError if a later login fails.
    """
    for number in count():
        start_ms = _now_ms()
        try:
            reply = session.ask(command)
        except NoConnectionError:
            if number == 0:
                raise
            reply = _ask_after_reconnecting(session, command)
        yield reply, _now_ms() - start_ms
        time.sleep(pause_s)


def _ask_after_reconnecting(session: Session, command: bytes) -> Reply:
    """Reconnect once a second until the server answers `command`, and return the reply."""
    attempt = 0
    while True:
        attempt += 1
        _write_unescaped(f"{_CLEAR_NOTICE}Reconnecting... {attempt}\r")
        time.sleep(_RECONNECT_PAUSE_S)
        try:
            if not session.reconnect():
                raise RefusedError("Could not reconnect.")
            reply = session.ask(command)
        except NoConnectionError:
            continue
        _write_unescaped(_CLEAR_NOTICE)
        return reply


def _write_unescaped(text: str) -> None:
    """Write `text` to stdout without escaping control characters. Never pass it text from the server."""
    sys.stdout.write(text)
    sys.stdout.flush()


def _now_ms() -> int:
    return time.perf_counter_ns() // 1_000_000
