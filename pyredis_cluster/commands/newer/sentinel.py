"""What Redis has changed about the command SENTINEL."""

from __future__ import annotations

from collections.abc import Mapping

from pyredis_cluster.execution.additions import Additions, with_additions
from pyredis_cluster.execution.command import Command
from pyredis_cluster.execution.personality import reworded
from pyredis_cluster.version import Version


def with_redis_changes(commands: Mapping[bytes, Command], of: Version) -> dict[bytes, Command]:
    """SENTINEL in version `of`. The changes are not at module level, since other servers lack the command."""
    changes = Additions("sentinel")
    changes.since("7.4.0", "SENTINEL CONFIG", wrap=reworded("]/ SET", "] / SET"))
    return with_additions(commands, [changes], of)
