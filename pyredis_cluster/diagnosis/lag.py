"""How far a replica is behind its primary."""

from __future__ import annotations

from dataclasses import dataclass

from pyredis_cluster.diagnosis.wording import shown_bytes

_LAG_TOLD_BYTES = 1024
"""A replication lag below this number of bytes is not shown.

Such a lag is normal: the primary and the replica are queried at different moments, while writes continue.
"""


@dataclass(frozen=True, slots=True)
class Lag:
    """How far a replica is behind its primary.

    `bytes` is None if that is unknown. `down_s` is the number of seconds since the replica lost the
    connection to its primary: -1 if that is unknown, None while it is connected.
    """

    bytes: int | None
    down_s: int | None = None
    is_syncing: bool = False

    def __str__(self) -> str:
        if self.is_syncing:
            return "synchronising"
        if self.down_s is not None:
            return f"link down for {self.down_s} s" if self.down_s >= 0 else "link down"
        if self.bytes is None:
            return "linked"
        return "in sync" if self.bytes < _LAG_TOLD_BYTES else f"{shown_bytes(self.bytes)} behind"

    @property
    def is_small(self) -> bool:
        """Whether the replica is in sync, or less than 1 KB behind."""
        return self.down_s is None and not self.is_syncing and (self.bytes or 0) < _LAG_TOLD_BYTES
