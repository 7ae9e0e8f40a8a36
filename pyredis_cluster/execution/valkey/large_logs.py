"""The logs of large requests and large replies, which COMMANDLOG shows beside the slow log."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.execution.monitoring.slowlog import RequestLog
from pyredis_cluster.protocol.numbers import INT64_MAX

if TYPE_CHECKING:
    from collections.abc import Callable

    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.execution.memory.tally import Tally
    from pyredis_cluster.execution.table import CommandTable


class LargeLog(RequestLog):
    """The latest requests whose `subject`, which is `request` or `reply`, had at least `threshold` bytes."""

    def __init__(
        self, config: Config, table: CommandTable, unix_ns: Callable[[], int], subject: str, tally: Tally
    ) -> None:
        super().__init__(config, table, unix_ns, tally)
        self.threshold = INT64_MAX
        self.directives = (f"commandlog-{subject}-larger-than", f"commandlog-large-{subject}-max-len")

    def configure(self) -> None:
        """Read this log's size threshold and maximum length from the `commandlog-*` directives.

        A log that is turned off keeps its entries.
        """
        threshold, self._max_entries = map(self._config.integer, self.directives)
        self.threshold = threshold if threshold >= 0 and self._max_entries else INT64_MAX
        if self.threshold != INT64_MAX:
            self._trim()

    def note(self, session: Client, argv: list[bytes], size_bytes: int) -> None:
        """Log a request if the size reaches the threshold."""
        if size_bytes >= self.threshold:
            self._add(session, argv, size_bytes)


def request_bytes(argv: list[bytes]) -> int:
    """The size of a request in the protocol."""
    return len(b"*%d\r\n" % len(argv)) + sum(len(b"$%d\r\n\r\n" % size) + size for size in map(len, argv))
