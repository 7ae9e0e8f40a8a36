"""Changes to the SENTINEL command after Redis 7.2."""

from __future__ import annotations

from collections.abc import Mapping

from pyredis_cluster.execution.additions import Additions, with_additions
from pyredis_cluster.execution.command import Command
from pyredis_cluster.execution.personality import reworded
from pyredis_cluster.version import Version


def with_redis_changes(commands: Mapping[bytes, Command], of: Version) -> dict[bytes, Command]:
    """Return `commands` with the changes to SENTINEL up to Redis version `of`.

    The changes are declared inside this function because module-level ones apply to all servers, and only
    sentinels have the command.
    """
    changes = Additions("sentinel")
    changes.since("7.4.0", "SENTINEL CONFIG", wrap=reworded("]/ SET", "] / SET"))
    return with_additions(commands, [changes], of)
