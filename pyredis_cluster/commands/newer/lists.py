"""Changes to the commands for lists."""

from __future__ import annotations

from pyredis_cluster.commands.list_elements import lrem
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import (
    CommandError,
)
from pyredis_cluster.protocol.numbers import INT64_MAX, INT64_MIN, integer
from pyredis_cluster.protocol.reply import Reply

lists = Additions("list")

_LREM_COUNT = CommandError(f"ERR value is out of range, value must between {-INT64_MAX} and {INT64_MAX}")


@lists.since("7.4.0,valkey-8.0.0", "LREM")
def checked_lrem(call: Call, argv: list[bytes]) -> Reply:
    """LREM, which refuses the count -2**63."""
    if integer(argv[2]) == INT64_MIN:
        raise _LREM_COUNT
    return lrem(call, argv)
