"""What MIGRATE gives to the network code and gets back: requests for the target server, and its replies."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyredis_cluster.protocol.command_stream import Request
from pyredis_cluster.protocol.errors import CommandError

CONNECTING_FAILED = "IOERR error or timeout connecting to the client"
WRITING_FAILED = "IOERR error or timeout writing to target instance"
READING_FAILED = "IOERR error or timeout reading to target instance"


@dataclass(frozen=True, slots=True)
class Migration:
    """Requests for the server at `host` and `port`, to be run in its database `database`.

    `auth` are the arguments of AUTH, empty for none. Each step (connecting, sending 64 KiB, a reply) may take
    `timeout_ms`.
    """

    host: bytes
    port: int
    database: int
    timeout_ms: int
    auth: tuple[bytes, ...]
    restores: list[Request]


@dataclass(slots=True)
class Outcome:
    """The target server's replies: for each answered request, the line that starts with `+` or `-`.

    `refusal` is the first error reply to AUTH or SELECT. `failure` is the reason if there are fewer replies
    than requests.
    """

    refusal: bytes | None = None
    replies: list[bytes] = field(default_factory=list)
    failure: CommandError | None = None

    @property
    def first_error(self) -> bytes | None:
        """The first error that the target server replied; None without an error or without any reply."""
        if self.replies and self.refusal is not None:
            return self.refusal
        if self.replies.count(b"+OK") == len(self.replies):  # much faster than the search below
            return None
        return next((line for line in self.replies if line.startswith(b"-")), None)

    def is_acknowledged(self, index: int) -> bool:
        """Whether the target server has successfully run the request at `index`, in the right database."""
        return self.refusal is None and index < len(self.replies) and not self.replies[index].startswith(b"-")
