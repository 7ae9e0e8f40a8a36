"""The layouts of log lines that Valkey's `log-format` and `log-timestamp-format` choose."""

from __future__ import annotations

import json
import os
from datetime import UTC, datetime
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_LEVELS = {".": "debug", "-": "info", "*": "notice", "#": "warning"}
_ROLES = {"X": "sentinel", "C": "primary", "M": "primary", "S": "replica"}


class LogFormat:
    """Formats log lines according to the current `log-format` and `log-timestamp-format`."""

    def __init__(self, config: Config) -> None:
        self._config = config

    def time(self, unix_ns: int) -> str | None:
        """The timestamp for a log line; None if the default format of Redis is configured."""
        unix_ms = unix_ns // 1_000_000
        match self._config.text("log-timestamp-format"):
            case "milliseconds":
                return str(unix_ms)
            case "iso8601":
                local = datetime.fromtimestamp(unix_ms / 1000, UTC).astimezone()
                return local.isoformat(timespec="milliseconds")
        return None

    def line(self, role: str, time: str, mark: str, message: str) -> str | None:
        """A log line as logfmt or JSON, without line break; None if the default format is configured.

        `role` and `mark` are the characters for role and log level in the default format, such as `M` and
        `*`.
        """
        pid, role, level = os.getpid(), _ROLES[role], _LEVELS[mark]
        match self._config.text("log-format"):
            case "logfmt":
                message = message.replace('"', "'")
                return f'pid={pid} role={role} timestamp="{time}" level={level} message="{message}"'
            case "json":
                fields = {"pid": pid, "role": role, "timestamp": time, "level": level, "message": message}
                return json.dumps(fields, separators=(",", ":"), ensure_ascii=False)
        return None
