"""Iterates over the keys of one server."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyredis_cluster.cli.client.output import decode_text
from pyredis_cluster.cli.client.replies import Reply
from pyredis_cluster.cli.client.session import RefusedError, Session


@dataclass(frozen=True, slots=True)
class Scan:
    """A scan of all keys of one server. `pattern` and `count` are the MATCH and COUNT options of SCAN."""

    pattern: bytes | None
    count: int

    def batches(self, session: Session) -> Iterator[tuple[Reply, ...]]:
        """Send SCAN until the cursor is 0, and yield the keys of each reply.

        Raises RefusedError and NoConnectionError.
        """
        match = [] if self.pattern is None else [b"MATCH", self.pattern]
        cursor = b"0"
        while True:
            reply = session.ask(b"SCAN", cursor, *match, b"COUNT", b"%d" % self.count)
            if len(reply.items) != 2:
                raise RefusedError(f"SCAN error: {decode_text(reply.text)}")
            cursor = reply.items[0].text
            yield reply.items[1].items
            if cursor == b"0":
                return
