"""ACL LOG: the latest refused requests and logins of a server.

Source: addACLLogEntry of Redis 7.2.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.acl.permissions import Reason
from pyredis_cluster.execution.memory.tally import Share, Tally
from pyredis_cluster.keyspace.types.sizes import strings_bytes

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.execution.monitoring.statistics import Statistics
    from pyredis_cluster.keyspace.keyspace import Keyspace

_GROUPS_FOR_MS: Final = 60_000
_COMPARED_ENTRIES: Final = 10
_ENTRY_BYTES: Final = 1100
"""The memory of an entry with the description of an ordinary client, for which Redis reserves 1 KiB."""


@dataclass(slots=True)
class LogEntry:
    """An entry of ACL LOG. It counts equal refusals, if each came at most a minute after the previous one.

    `context` is `toplevel`, `multi` or `lua`.
    """

    id: int
    reason: Reason
    context: bytes
    object: bytes
    """The command, key or channel that was refused."""
    username: bytes
    client: bytes
    """The client that was refused last, described as in CLIENT LIST."""
    created_ms: int
    updated_ms: int
    count: int = 1

    @property
    def memory_bytes(self) -> int:
        """The memory that Redis needs for the entry."""
        return _ENTRY_BYTES + strings_bytes((self.object, self.username))

    def is_like(self, other: LogEntry) -> bool:
        """Whether two refusals belong in one entry: they are equal, and at most a minute apart."""
        return (
            (self.reason, self.context, self.object, self.username)
            == (other.reason, other.context, other.object, other.username)
        ) and abs(self.updated_ms - other.updated_ms) <= _GROUPS_FOR_MS


class AclLog:
    """The log of one server, newest entry first. `acllog-max-len` limits it."""

    def __init__(self, config: Config, keyspace: Keyspace, statistics: Statistics, tally: Tally) -> None:
        self._memory = Share(tally)
        self._config = config
        self._keyspace = keyspace
        self._statistics = statistics
        self.entries: deque[LogEntry] = deque()
        self._next_id = 0

    def note(self, session: Client, reason: Reason, context: bytes, subject: bytes, username: bytes) -> None:
        """Count a refusal, and log it or update a similar entry. `subject` becomes the entry's `object`."""
        self._statistics.acl_denials[reason] += 1
        now_ms = self._keyspace.now_ms
        new = LogEntry(self._next_id, reason, context, subject, username, session.describe(), now_ms, now_ms)
        for place in range(min(_COMPARED_ENTRIES, len(self.entries))):
            known = self.entries[place]
            if known.is_like(new):
                known.client, known.updated_ms = new.client, now_ms
                known.count += 1
                del self.entries[place]
                self.entries.appendleft(known)
                return
        self._next_id += 1
        self.entries.appendleft(new)
        self._memory.add(new.memory_bytes)
        # A smaller limit only has an effect when the next entry is added, as in Redis.
        most = self._config.integer("acllog-max-len")
        while len(self.entries) > most:
            self._memory.add(-self.entries.pop().memory_bytes)

    def clear(self) -> None:
        """Delete all entries. Their ids are not used again."""
        self.entries.clear()
        self._memory.set(0)
